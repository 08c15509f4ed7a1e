/** Adds up the costs of test files by subject, and compares them with the budgets in test/budgets.tsv. */

const HEADER = 'measured s\tbudget s\tsubject\tpaths';
/** A new budget is this many times the measured time, rounded up to ten seconds. */
const HEADROOM = 1.2;

/** `{ seconds, budget, name, paths }` for each subject. */
export function parseSubjects(text) {
  return rowsOf(text).map(([seconds, budget, name, paths]) => ({
    seconds: Number(seconds),
    budget: Number(budget),
    name,
    paths: paths.split(' '),
  }));
}

export function formatSubjects(subjects) {
  const rows = subjects.map(({ seconds, budget, name, paths }) =>
    [seconds, budget, name, paths.join(' ')].join('\t'),
  );
  return `${[HEADER, ...rows].join('\n')}\n`;
}

/** The scaled seconds of each file in a costs.tsv. Files that shared a process get equal parts. */
export function parseCosts(text) {
  return rowsOf(text).flatMap(([, scaled, , , group]) => {
    const files = group.split(' + ');
    return files.map((file) => ({ file, seconds: Number(scaled) / files.length }));
  });
}

/** The subject with the longest path that begins the name of `file`, if any. */
export function subjectOf(file, subjects) {
  const matching = subjects
    .flatMap(({ paths }) => paths)
    .filter((path) => file.startsWith(`test/${path}`));
  const [longest] = matching.sort((a, b) => b.length - a.length);
  return subjects.find(({ paths }) => paths.includes(longest));
}

/** The subjects with the seconds of `costs`. */
export function measure(subjects, costs) {
  return subjects.map((subject) => {
    const own = costs.filter(({ file }) => subjectOf(file, subjects) === subject);
    return { ...subject, seconds: Math.round(sum(own, 'seconds')) };
  });
}

/** Gives a new subject, whose budget is 0, its first one. */
export function withBudget(subject) {
  if (subject.budget > 0) return subject;
  return { ...subject, budget: 10 * Math.ceil((subject.seconds * HEADROOM) / 10) };
}

export function budgetReport(subjects) {
  const total = {
    name: 'total',
    seconds: sum(subjects, 'seconds'),
    budget: sum(subjects, 'budget'),
  };
  const lines = [...subjects, total].map(({ name, seconds, budget }) => {
    const overrun = seconds > budget ? `: OVER BUDGET by ${seconds - budget} s` : '';
    return `${seconds}\t${budget}\t${name}${overrun}`;
  });
  return ['scaled\tbudget\tsubject', ...lines].join('\n');
}

export function sum(objects, field) {
  return objects.reduce((total, object) => total + (object[field] ?? 0), 0);
}

function rowsOf(text) {
  const [, ...lines] = text.trim().split('\n');
  return lines.map((line) => line.split('\t'));
}
