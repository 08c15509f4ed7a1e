/** The user documentation: the README and the pages of the manual. */
import { topics } from '../../src/manual/index.ts';
import { projectRoot } from '../helpers/processes.ts';
import { readSource } from '../helpers/tidy/source.ts';

export const readme = readSource(projectRoot, 'README.md');
export const pages = topics.map((topic) => readSource(projectRoot, `src/manual/${topic}.md`));
