/** Rows of the table of faults that are about operators; see `fault-table.ts`. */
import type { FaultRow } from './fault-row.ts';

export const operatorFaults = {
  OPERATOR_NOT_FOUND: {
    domain: 'user',
    exit: 2,
    says: 'the operator {run} was not found ({looked}); correct the path or use a bundled operator ({bundled})',
  },
  OPERATOR_NOT_EXECUTABLE: {
    domain: 'user',
    exit: 2,
    says: 'the operator {path} cannot be run ({reason}); make it executable with `chmod +x` or name a Python script `*.py`',
  },
  OPERATOR_HAS_WINDOWS_LINES: {
    domain: 'user',
    exit: 2,
    says: 'the operator {path} has Windows line ends (CR LF), so the system looks for an interpreter whose name ends in a carriage return instead of {interpreter}; write it with Unix line ends (LF)',
  },
  OPERATOR_IS_FILTER: {
    domain: 'user',
    exit: 2,
    says: '{program} reads plain lines and writes plain lines; add `protocol: text` to the stage that runs it',
  },
  PYTHON_MISSING: {
    domain: 'environment',
    exit: 1,
    says: 'the operator {run} needs Python but {tried} could not be run ({reason}); install python3 {needed} or newer or set PYTHON to its path',
  },
  PYTHON_TOO_OLD: {
    domain: 'environment',
    exit: 1,
    says: 'the operator {run} needs Python {needed} or newer but {python} is {version}; install a newer one or set PYTHON to its path',
  },
  REQUIREMENTS_FAILED: {
    domain: 'user',
    exit: 1,
    says: 'the Python packages of {file} could not be installed on {vm} ({reason}); the whole output is in {log} there: correct the file, or put wheels beside it, list them under `files` and name them with `--no-index --find-links`',
  },
  REQUIREMENTS_UNREADABLE: {
    domain: 'user',
    exit: 1,
    says: 'the Python packages of {file} cannot be installed, because that file cannot be read ({reason}); check its path in the job file',
  },
  SCRIPT_NAME_TAKEN: {
    domain: 'user',
    exit: 2,
    says: 'a script called {file} would be imported instead of the module {module}, which the package `rainstorm` needs; choose another name',
  },
  OPERATOR_START_FAILED: {
    domain: 'user',
    exit: 1,
    says: 'the operator {operator} {how} before it read any input; correct the script or its arguments and run the same command again{trace}',
  },
  OPERATOR_PROTOCOL: {
    domain: 'user',
    exit: 1,
    says: 'Protocol Mismatch: the operator {operator} wrote {line} where {expected} was expected, answering the input with key {key}; print one answer per input and send everything else to stderr, or use `protocol: text` for a Unix filter{trace}',
  },
  OPERATOR_ANSWER_TOO_LONG: {
    domain: 'user',
    exit: 1,
    says: 'the operator {operator} answered the input with key {key} with a value of more than 16 MiB; split it into several outputs with `emit`{trace}',
  },
  OPERATOR_ARGS_TOO_LONG: {
    domain: 'user',
    exit: 1,
    says: 'the operator {operator} cannot be started with {bytes} bytes of arguments, which is more than this system passes to a program; put long texts into a file beside the job file, list it under `files` and give its name',
  },
  OPERATOR_TOO_MANY_ANSWERS: {
    domain: 'user',
    exit: 1,
    says: 'Protocol Mismatch: the operator {operator} gave more answers than it had inputs; print exactly one `forward` or `filter` per input, use `emit` for further outputs{trace}',
  },
  OPERATOR_CLOSED_STDOUT: {
    domain: 'user',
    exit: 1,
    says: 'Process Closed Stdout: the operator {operator} closed its output but went on running, {unanswered} inputs are unanswered; keep stdout open until stdin ends{trace}',
  },
  OPERATOR_STOPPED_EARLY: {
    domain: 'user',
    exit: 1,
    says: 'the operator {operator} exited with 0 before its input ended, {unanswered} inputs are unanswered; read until the end of stdin{trace}',
  },
  OPERATOR_STATE_REFUSED: {
    domain: 'user',
    exit: 1,
    says: 'the state of {step} in {operator} cannot be stored ({reason}); keep only data in it, such as numbers, texts, lists and dictionaries{trace}',
  },
  OPERATOR_SOURCE_REFUSED: {
    domain: 'user',
    exit: 1,
    says: '{operator} stopped, because {reason}; then run all of it once more with --restart{trace}',
  },
  OPERATOR_CRASHES_ALWAYS: {
    domain: 'user',
    exit: 1,
    says: 'the operator {operator} failed on {count} inputs in a row ({reason}), the first was {input}; correct the script and run the same command again{trace}',
  },
  OPERATOR_BUFFERS_OUTPUT: {
    domain: 'user',
    exit: 1,
    says: 'the operator {operator} answers only when its input ends; flush the output after each answer (awk: fflush(), mawk also -W interactive, C: fflush(stdout), Python: do not read all input first), or use `type: aggregate` for a script that sums up its input and `protocol: text` for a Unix filter{trace}',
  },
  OPERATOR_REBUILD_FAILED: {
    domain: 'user',
    exit: 1,
    says: 'the state of the operator {operator} could not be rebuilt from its {inputs} earlier inputs ({reason}); correct the script and run the same command again{trace}',
  },
  OPERATOR_CHANGES_LINES: {
    domain: 'user',
    exit: 1,
    says: 'the filter {operator} wrote the line {line}, which is not the next of its input lines; use `type: transform` for a program that changes, adds or reorders lines',
  },
  OPERATOR_TEXT_FAILED: {
    domain: 'user',
    exit: 1,
    says: 'the operator {operator} {how} over the whole input of its task; correct it and run the same command again{trace}',
  },
  OPERATOR_CLOSED: {
    domain: 'internal',
    exit: 1,
    says: 'the operator {operator} was given input after it was closed',
  },
  OPERATOR_END_FAILED: {
    domain: 'user',
    exit: 1,
    says: 'the operator {operator} {how} after the end of its input, so its last answer is not known; correct the script and {remedy}{trace}',
  },
  OPERATOR_END_PARTIAL: {
    domain: 'user',
    exit: 1,
    says: 'the operator of {task} gives results at the end of its input, but was started again on the way and does not know what came before; use `type: aggregate` for it, whose inputs are kept, or run all of it once more with --restart',
  },
} as const satisfies Record<string, FaultRow>;
