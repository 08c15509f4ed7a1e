/** The environment variables whose values must not be stored with a job. */
import { formatKeyPath, type Problem, valueAt } from './job-problems.ts';

const SECRET_NAME =
  /(?:PASSWORD|PASSWD|PASSPHRASE|SECRET|TOKEN|_PWD|(?:^|_)PASS|_KEY|(?:API|ACCESS|PRIVATE|SECRET)KEY)$/i;

export function isSecretName(name: string): boolean {
  return SECRET_NAME.test(name);
}

/** Reports each such variable in the `env` of a job file's stages, which are not validated yet. */
export function secretVariables(stages: readonly unknown[]): Problem[] {
  return stages.flatMap((stage, index) => {
    const names = Object.keys(valueAt(stage, ['env']) ?? {}).filter(isSecretName);
    return names.map((name) => {
      const path = ['stages', index, 'env', name];
      const remedy = `remove it, set the variable wherever the job runs, and pass --env ${name}, or pass --env ${name}:=VALUE if it is no secret`;
      return { path, says: `${formatKeyPath(path)} would store a secret with the job; ${remedy}` };
    });
  });
}
