"""The activity of each of 100,000 users, from JSON events."""

import steps

import rainstorm

events = rainstorm.jsonl()
events.filter(steps.is_human)
events.transform(steps.shape_event)
events.aggregate(key='user')(steps.activity)
events.run()
