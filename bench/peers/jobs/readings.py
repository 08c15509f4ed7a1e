"""The range of each sensor in five minutes, from log lines with European dates. Records are tuples."""

import shapes

import rainstorm

readings = rainstorm.lines()
readings.transform(shapes.parse_reading)
readings.aggregate(key=shapes.sensor, time=lambda one: one[0], time_format='%d.%m.%Y %H:%M:%S', every='5min')(
    shapes.spread
)
readings.run()
