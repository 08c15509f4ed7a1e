/** The user documentation: the README and the pages of the manual. */
import { isTopic, topics } from '../../src/manual/index.ts';
import { projectRoot } from '../helpers/processes.ts';
import { readSource } from '../helpers/tidy/source.ts';

export const topicNames = Object.keys(topics).filter(isTopic);
export const readme = readSource(projectRoot, 'README.md');
export const pages = topicNames.map((topic) => readSource(projectRoot, `src/manual/${topic}.md`));
