export { fromHttp } from '@aws-sdk/credential-provider-http';
export { fromIni } from '@aws-sdk/credential-provider-ini';
export { fromTokenFile } from '@aws-sdk/credential-provider-web-identity';
export { parseKnownFiles } from '@smithy/core/config';
export { fromInstanceMetadataSource } from '@smithy/credential-provider-imds';
export { AwsV4Signer } from 'aws4fetch';
