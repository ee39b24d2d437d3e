"""Tries to authenticate by PLAIN with a wrong password, again and again at a given rate.

    python3 failing_logins.py PORT LOGINS_PER_SECOND SECONDS
"""

import asyncio
import struct
import sys
import time

CLIENT = b"guesser"


def frame(api_key: int, version: int, body: bytes) -> bytes:
    header = struct.pack(">hhih", api_key, version, 1, len(CLIENT)) + CLIENT
    return struct.pack(">i", len(header) + len(body)) + header + body


HANDSHAKE = frame(17, 1, struct.pack(">h", 5) + b"PLAIN")
MESSAGE = b"\0ada\0guessed"
AUTHENTICATE = frame(36, 1, struct.pack(">i", len(MESSAGE)) + MESSAGE)


async def answer(reader: asyncio.StreamReader) -> bytes:
    (length,) = struct.unpack(">i", await reader.readexactly(4))
    return await reader.readexactly(length)


async def log_in(port: int) -> None:
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(HANDSHAKE)
    assert (await answer(reader))[4:6] == b"\0\0", "PLAIN is not taken"
    writer.write(AUTHENTICATE)
    assert (await answer(reader))[4:6] != b"\0\0", "a wrong password was taken"
    writer.close()


async def main() -> None:
    port, rate, seconds = map(int, sys.argv[1:])
    started = time.monotonic()
    tasks: list[asyncio.Task[None]] = []
    while (passed := time.monotonic() - started) < seconds:
        tasks += [asyncio.create_task(log_in(port)) for _ in range(int(passed * rate) - len(tasks))]
        await asyncio.sleep(0.005)
    refused = sum(result is None for result in await asyncio.gather(*tasks, return_exceptions=True))
    print(f"{refused} of {len(tasks)} logins were refused as they should, {refused / seconds:.0f} a second")


if __name__ == "__main__":
    asyncio.run(main())
