/** The client libraries, which `load-kafka.ts` loads when they are first needed. */
export { get as httpGet } from 'node:http';
export { get as httpsGet } from 'node:https';
export { createSecureContext } from 'node:tls';
export {
  addPartitionsToTxnV1,
  apiVersionsV1,
  ConnectionPool,
  compressionsAlgorithms,
  compressionsAlgorithmsByBitmask,
  crc32c,
  createAPI,
  createTopicsV4,
  describeConfigsV2,
  endTxnV1,
  fetchV11,
  fetchV13,
  findCoordinatorV2,
  initProducerIdV1,
  listOffsetsV4,
  metadataV8,
  metadataV12,
  offsetCommitV7,
  offsetFetchV5,
  ProtocolError,
  produceV8,
  saslOAuthBearer,
  Writer,
} from '@platformatic/kafka';
export { default as avro } from 'avsc';
