/** Without arguments, these soaks would build earlier releases. */
export const ARGUMENTS = {
  maintenance: ['1', '1', 'old'],
  upgrade: ['old'],
  versions: ['first', 'second'],
  releases: ['new', '--fcae8d84=old', '--30461201=old', '--a4f4198c=old'],
};
