/** All that commands may ask about jobs and files, here or in another process. */
import type { RpcClient, RpcMethods } from '../transport/index.ts';
import { type ClusterService, clusterRequests } from './cluster.ts';
import { type CopyService, copyRequests } from './copies.ts';
import { type FigureService, figureRequests } from './figures.ts';
import { type FileService, fileRequests } from './files.ts';
import { type JobService, jobRequests } from './jobs.ts';
import { type LogSearch, logRequests } from './log-search.ts';
import { methodsOf, remote } from './request.ts';

export interface Service extends JobService, FileService, LogSearch, FigureService {
  readonly copies: CopyService;
  /** Only over a connection. @throws REQUEST_UNKNOWN unless a cluster node answers */
  readonly members?: ClusterService['members'];
  close(): Promise<void>;
}

/** What `service` answers to requests. */
export function serviceMethods(service: Service): RpcMethods {
  return {
    ...methodsOf<JobService>(jobRequests, () => service),
    ...methodsOf<FileService>(fileRequests, () => service),
    ...methodsOf<CopyService>(copyRequests, () => service.copies),
    ...methodsOf<LogSearch>(logRequests, () => service),
    ...methodsOf<FigureService>(figureRequests, () => service),
  };
}

/** The service of another process, asked over `rpc`. */
export function remoteService(rpc: RpcClient, close: () => void): Service {
  return {
    ...remote<JobService>(jobRequests, rpc),
    ...remote<FileService>(fileRequests, rpc),
    ...remote<LogSearch>(logRequests, rpc),
    ...remote<FigureService>(figureRequests, rpc),
    copies: remote<CopyService>(copyRequests, rpc),
    members: remote<ClusterService>(clusterRequests, rpc).members,
    close: async () => close(),
  };
}
