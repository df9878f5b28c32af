/** With the label before it, this fits on a line of 80 columns. */
const MOST_CHARACTERS = 68;

/** Lists hosts in one line. If it would be too long, leaves out the domains, if the names stay different without them. */
export function hostsText(names: readonly string[]): string {
  const whole = names.join(', ');
  if (whole.length <= MOST_CHARACTERS) return whole === '' ? 'none' : whole;
  const short = names.map((name) => name.split('.')[0] ?? name);
  return new Set(short).size === names.length ? short.join(', ') : whole;
}
