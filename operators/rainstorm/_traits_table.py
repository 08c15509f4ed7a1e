"""The traits of the built-in connectors. `npm run traits` writes this file from src/job/endpoint-traits.ts."""

from __future__ import annotations

LOOSE_TABLE_FORMAT = 'sqlite'

DEFAULTS: dict[str, object] = {
    'holds': 'other',
    'types': 'none',
    'changes': 'none',
    'upserts': False,
    'allowsEqualRows': False,
    'isRepeatable': False,
    'canFollow': True,
    'isLocal': False,
    'hasIdentity': False,
    'hasGroups': False,
    'hasViews': False,
    'hasExactEvents': False,
    'hasArrays': False,
    'comparesJson': False,
    'takesCopy': False,
    'takesRowGroups': False,
    'dialect': None,
}

KIND_OF_SCHEME = {
    's3': 's3',
    'http': 'http',
    'https': 'http',
    'kafka': 'kafka',
    'postgres': 'postgres',
    'postgresql': 'postgres',
    'sqlite': 'sqlite',
    'files': 'files',
    'files+s3': 'objects',
    'python': 'python',
}

BUILT_IN: dict[str, dict[str, object]] = {
    'file': {
        'holds': 'files',
        'isRepeatable': True,
    },
    'folder': {
        'holds': 'files',
        'isRepeatable': True,
    },
    's3': {
        'holds': 'files',
        'isRepeatable': True,
    },
    'http': {
        'holds': 'requests',
        'isRepeatable': True,
    },
    'kafka': {
        'holds': 'messages',
        'types': 'schema',
        'changes': 'tombstones',
        'upserts': True,
        'isRepeatable': True,
        'hasIdentity': True,
        'hasGroups': True,
    },
    'postgres': {
        'holds': 'rows',
        'types': 'enforced',
        'changes': 'events',
        'upserts': True,
        'allowsEqualRows': True,
        'isRepeatable': True,
        'hasIdentity': True,
        'hasViews': True,
        'hasExactEvents': True,
        'hasArrays': True,
        'comparesJson': True,
        'takesCopy': True,
        'dialect': 'postgres',
    },
    'sqlite': {
        'holds': 'rows',
        'types': 'loose',
        'upserts': True,
        'isRepeatable': True,
        'canFollow': False,
        'isLocal': True,
    },
    'files': {
        'holds': 'rows',
        'types': 'enforced',
        'changes': 'events',
        'isRepeatable': True,
        'isLocal': True,
    },
    'objects': {
        'holds': 'rows',
        'types': 'enforced',
        'changes': 'events',
        'isRepeatable': True,
    },
    'python': {
        'holds': 'calls',
    },
}
