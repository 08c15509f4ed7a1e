"""The first load of bench/documents.py. Without a licence key, Pathway sends no telemetry."""

import pathway as pw

pw.set_license_key(None)
pw.set_monitoring_config(server_endpoint=None)


def paragraphs(text: str) -> list[tuple[int, str]]:
    return list(enumerate(text.split('\n\n')))


def embed(text: str) -> int:
    return len(text)


docs = pw.io.fs.read('docs/*.md', format='plaintext_by_file', mode='static', with_metadata=True)
split = docs.select(path=docs['_metadata']['path'].as_str(), chunk=pw.udf(paragraphs)(docs.data))
flat = split.flatten(split.chunk)
chunks = flat.select(flat.path, n=flat.chunk[0], text=flat.chunk[1])
pw.io.jsonlines.write(chunks.with_columns(vector=pw.udf(embed)(chunks.text)), 'theirs.jsonl')
pw.run(monitoring_level=pw.MonitoringLevel.NONE, with_http_server=False, default_logging=False)
