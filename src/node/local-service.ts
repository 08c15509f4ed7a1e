/** Answers what commands ask of a node that is alone. */

import type { Service } from '../api/index.ts';
import type { FileSystem } from '../hydfs/index.ts';
import type { JobSpec } from '../job/index.ts';
import type { JobManager, NodeTasks } from '../job-manager/index.ts';
import type { KernelPool } from '../kernels/index.ts';
import type { Continuations } from '../worker/index.ts';
import { type NodeServiceOptions, nodeService } from './node-service.ts';

export interface LocalServiceOptions extends NodeServiceOptions {
  readonly jobs: JobManager;
  /** the tasks of this node */
  readonly here: NodeTasks;
  readonly readsStdin: RunService['readsStdin'];
  readonly continuations: Continuations;
  readonly kernels: KernelPool;
  readonly completeExport: LocalService['completeExport'];
}

/** What a run needs beside what any command may ask. */
export interface RunService extends Service {
  readonly fs: FileSystem;
  /** Those of the tasks in this process. */
  readonly continuations: Continuations;
  readonly kernels: KernelPool;
  /** As `JobManager.unfinished`. */
  unfinished(spec: JobSpec): Promise<string | null>;
  /** As `OperatorCommands.readsStdin`. */
  readsStdin(spec: JobSpec): Promise<boolean>;
}

/** The service of a node in this process. */
export interface LocalService extends RunService {
  /** As `JobManager.completeExport`. */
  completeExport(job: string): Promise<void>;
}

export function localService(options: LocalServiceOptions): LocalService {
  const { jobs, here, fs, readsStdin, continuations, kernels, completeExport } = options;
  return {
    ...nodeService(options),
    /** Every task is here, whatever address its channels had and whichever process it ran in. */
    tasks: async (job) => {
      const views = await jobs.tasks(job);
      return views.map((view) => ({
        ...view,
        vm: view.vm === null ? null : here.vm,
        logFile: here.logPath(view),
      }));
    },
    fs,
    readsStdin,
    continuations,
    kernels,
    completeExport,
    unfinished: (spec) => jobs.unfinished(spec),
  };
}

/** True for the service of a node that was opened in this process. */
export function isLocal(service: Service): service is LocalService {
  return 'completeExport' in service;
}
