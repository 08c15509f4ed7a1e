"""The sessions of each visitor, from JSON clicks with RFC 3339 times. Records are dataclasses."""

import shapes

import rainstorm

clicks = rainstorm.jsonl()
clicks.transform(shapes.parse_click)
clicks.timed('at', late='0s')
clicks.aggregate(key='visitor', gap='30s')(shapes.visit)
clicks.run()
