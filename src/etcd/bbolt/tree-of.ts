import type { Entry } from './cursor.ts';
import type { Child, PageContent } from './encode-page.ts';

/** A leaf leaves a part of its last page empty, so large leaves waste little. bbolt splits those that it changes. */
const LEAF_BYTES = 64 << 10;
const ELEMENT_BYTES = 16;
const BRANCH_CHILDREN = 100;

/** Returns the ID of the new page. */
export type AddPage = (content: PageContent) => number;

/** Returns the root of a tree with these entries, and adds the pages below it. Keeps one leaf in memory. */
export function treeOf(sorted: Iterable<Entry>, add: AddPage): PageContent {
  const children: Child[] = [];
  let [leaf, leafBytes] = [[] as Entry[], 0];
  const endLeaf = (): void => {
    children.push({ key: Buffer.from(leaf[0]?.key ?? ''), page: add({ entries: leaf }) });
    [leaf, leafBytes] = [[], 0];
  };
  for (const entry of sorted) {
    if (leafBytes >= LEAF_BYTES) endLeaf();
    leaf.push(entry);
    leafBytes += ELEMENT_BYTES + entry.key.length + entry.value.length;
  }
  if (children.length === 0) return { entries: leaf };
  endLeaf();
  return branchOf(children, add);
}

function branchOf(children: readonly Child[], add: AddPage): PageContent {
  // Rounded down, because bbolt panics on a branch with one child.
  const count = Math.floor(children.length / BRANCH_CHILDREN);
  if (count < 2) return { children };
  const branches = Array.from({ length: count }, (_, at): Child => {
    const own = children.slice(
      at * BRANCH_CHILDREN,
      at === count - 1 ? undefined : (at + 1) * BRANCH_CHILDREN,
    );
    return { key: own[0]?.key ?? Buffer.alloc(0), page: add({ children: own }) };
  });
  return branchOf(branches, add);
}
