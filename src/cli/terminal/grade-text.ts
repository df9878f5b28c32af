const GRADES: Readonly<Record<string, string>> = {
  raw: 'raw: the structure is valid; there is no hash to compare',
  hashed: 'hashed: the SHA-256 that etcd added matches',
  booted: 'booted: it passed a test restore',
};

/** Returns how well a snapshot was checked: the name that lists and JSON have, and its meaning. */
export function gradeText(grade: string): string {
  return GRADES[grade] ?? grade;
}
