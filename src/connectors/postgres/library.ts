export { Client, DatabaseError, Query } from 'pg';
export { from as copyFrom } from 'pg-copy-streams';
