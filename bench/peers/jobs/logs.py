"""Requests, errors and bytes for each page and minute of an access log."""

import steps

import rainstorm

requests = rainstorm.lines()
requests.transform(steps.parse_request)
requests.filter(steps.is_page)
requests.aggregate(key='path', time='at', every='1min', late='5s')(steps.traffic)
requests.run()
