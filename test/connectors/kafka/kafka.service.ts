/** The Kafka connector against a real broker. The tests are in several files, and share this process and its broker. */
import './destination-cases.ts';
import './pattern-cases.ts';
import './marker-cases.ts';
import './service-cases.ts';
import './source-cases.ts';
import './security-cases.ts';
import './avro-cases.ts';
import './registry-cases.ts';
import './job-cases.ts';
import './savepoint-cases.ts';
import './clock-cases.ts';
import './time-cases.ts';
import './from-now-cases.ts';
import './freshness-cases.ts';
import './mirror-cases.ts';
import '../contract/kafka-cases.ts';
import './leader-cases.ts';
