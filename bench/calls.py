"""Times overlapping calls to a local server that takes 100 ms, once undisturbed and once with a kill.

    python3 bench/calls.py [CALLS]      after `npm run package`

It does not measure an HTTP client: the job speaks a line protocol, so the figure shows the cost of RainStorm alone.
"""

from __future__ import annotations

import asyncio
import sys
import tempfile
import time
from pathlib import Path

EXECUTABLE = Path(__file__).resolve().parent.parent / 'bin' / 'rainstorm'
JOB = """import asyncio, rainstorm
ids = rainstorm.lines()

@ids.transform(concurrency=100)
async def ask(id):
    reader, writer = await asyncio.open_connection('127.0.0.1', {port})
    writer.write(id.encode() + b'\\n')
    answer = await reader.readline()
    writer.close()
    return answer.decode().strip()

ids.run()
"""


async def measure(calls: int, kill_at: int | None) -> None:
    requests, reached = 0, asyncio.Event()

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        nonlocal requests
        line = await reader.readline()
        requests += 1
        if requests == kill_at:
            reached.set()
        await asyncio.sleep(0.1)
        writer.write(b'ok ' + line)
        writer.close()

    async with await asyncio.start_server(serve, '127.0.0.1', 0, backlog=1000) as server:
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, 'job.py').write_text(JOB.format(port=server.sockets[0].getsockname()[1]))
            Path(folder, 'ids.txt').write_text(''.join(f'{n}\n' for n in range(calls)))
            command = [str(EXECUTABLE), 'run', 'job.py', 'ids.txt', '--to', 'out.txt', '--quiet']
            start = time.monotonic()
            process = await asyncio.create_subprocess_exec(*command, cwd=folder)
            if kill_at is not None:
                await asyncio.wait_for(reached.wait(), 60)
                process.kill()
                await process.wait()
                process = await asyncio.create_subprocess_exec(*command, cwd=folder)
            code, seconds = await process.wait(), time.monotonic() - start
            if code != 0 or Path(folder, 'out.txt').read_text() != ''.join(f'ok {n}\n' for n in range(calls)):
                sys.exit('the job failed, or its results are not those of the server, once each and in order')
    print(
        f'{calls:,} calls, {"killed once" if kill_at else "undisturbed"}: {seconds:.1f} s, {requests:,} requests, exact'
    )


if __name__ == '__main__':
    count = int(sys.argv[1]) if len(sys.argv) > 1 else 10_000
    for moment in (None, count // 2):
        asyncio.run(measure(count, moment))
