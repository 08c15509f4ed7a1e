"""The connectors that come with RainStorm. Each folder serves the URL scheme of its name.

They import only `rainstorm.connectors`, as anyone's connector does, and are loaded as the package
`rainstorm_connectors`. The `requirements.txt` of a folder lists its client libraries, which are an extra of the wheel.
"""
