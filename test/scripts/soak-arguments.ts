/** Without arguments, these soaks would build earlier releases. */
export const ARGUMENTS = {
  maintenance: ['1', '1', 'old'],
  upgrade: ['old'],
  versions: ['first', 'second'],
  releases: ['new', '--release=old'],
};
