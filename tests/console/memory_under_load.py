"""Measures a node's memory beside HTTP clients that read nothing, and how long a reader and a producer wait meanwhile.

    ./scripts/bench.sh http_memory [CLIENTS] [CASE ...]

Needs Linux. Fails if the node's anonymous memory passes 256 MB.
"""
import json, os, socket, sys, threading, time, urllib.request

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from free_ports import free_ports
from launcher import cluster, running, scratch

PORT = free_ports(3)[0]
CLIENTS = int(sys.argv[1]) if len(sys.argv) > 1 else 200
BROKER, HTTP = f"127.0.0.1:{PORT}", f"127.0.0.1:{PORT + 2}"
GOAL_MB, GIVE_UP_MB, SECONDS = 256, 2500, 8
JSON = "application/vnd.kafka.json.v2+json"


def call(path, body=None, method=None):
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(f"http://{HTTP}{path}", data, {"Content-Type": JSON}, method=method)
    return urllib.request.urlopen(request, timeout=60).read()


def fill():
    admin = AdminClient({"bootstrap.servers": BROKER, "log_level": 0})
    topics = [NewTopic(name, 8, 1) for name in ("large", "medium", "packed", "sink")] + [NewTopic("wide", 1000, 1)]
    for created in admin.create_topics(topics).values():
        created.result()
    for topic, count, value, codec in [("large", 80, os.urandom(450_000).hex(), "none"),
                                       ("medium", 400, os.urandom(30_000).hex(), "none"),
                                       ("packed", 400, "coffee" * 150_000, "zstd")]:
        producer = Producer({"bootstrap.servers": BROKER, "compression.type": codec})
        for number in range(count):
            producer.produce(topic, value, partition=number % 8)
            if number % 40 == 0:
                producer.flush()
        producer.flush()


def memory_mb(node):
    with open(f"/proc/{node.pid}/status") as status:
        return next(int(line.split()[1]) for line in status if line.startswith("RssAnon")) / 1024


def stall(path, body=b"", missing=0):
    """Sends a request, but for the last `missing` bytes of its body, and reads nothing."""
    client = socket.socket()
    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    client.connect(("127.0.0.1", PORT + 2))
    head = f"{'POST' if body else 'GET'} {path} HTTP/1.1\r\nHost: {HTTP}\r\nContent-Type: {JSON}\r\n"
    client.sendall(f"{head}Content-Length: {len(body) + missing}\r\n\r\n".encode())

    def send():
        try:
            client.sendall(body)
        except OSError:
            pass  # The node has given up on this client.
    if body:
        threading.Thread(target=send, daemon=True).start()
    return client


class Yardstick(threading.Thread):
    """A producer that sends a record at a time."""

    def __init__(self):
        super().__init__(daemon=True)
        self.times = []

    def run(self):
        producer = Producer({"bootstrap.servers": BROKER, "linger.ms": 0, "log_level": 0})
        while True:
            producer.produce("sink", b"x", partition=0, on_delivery=lambda _, record: self.times.append(record.latency() or 0))
            producer.flush()
            time.sleep(0.005)

    def p99_ms(self):
        times, self.times = sorted(self.times), []
        return times[len(times) * 99 // 100] * 1000 if times else float("inf")


def measure(node, yardstick, name, begin):
    yardstick.p99_ms()
    clients, peak, read = begin(), 0, []

    def read_one():
        begun = time.time()
        call("/api/v1/topics/medium/messages?limit=2")
        read.append(f"{time.time() - begun:.1f} s")
    reader = threading.Timer(2, read_one)
    reader.start()
    end = time.time() + SECONDS
    while time.time() < end and peak < GIVE_UP_MB:
        peak = max(peak, memory_mb(node))
        time.sleep(0.02)
    print(f"{name}: peak {peak:.0f} MB, a reader waits {read[0] if read else 'longer'}, "
          f"a producer's p99 {yardstick.p99_ms():.1f} ms", flush=True)
    if peak >= GIVE_UP_MB:
        sys.exit("the node has grown too far")
    for client in clients:
        client.close()
    reader.join()
    return peak


def consumers(topic):
    instances = [f"/consumers/{topic}-{number}/instances/one" for number in range(min(CLIENTS, 100))]
    for instance in instances:
        call(instance.removesuffix("/instances/one"), {"name": "one", "auto.offset.reset": "earliest"})
        call(f"{instance}/subscription", {"topics": [topic]})
    return instances


def run(node):
    fill()
    yardstick, peaks = Yardstick(), []
    yardstick.start()

    def case(name, begin):
        if not sys.argv[2:] or any(wanted in name for wanted in sys.argv[2:]):
            peaks.append(measure(node, yardstick, name, begin))

    def many(*request):
        return lambda: [stall(*request) for _ in range(CLIENTS)]

    case("quiet", list)
    for topic in ("large", "packed"):
        begun = time.time()
        size = len(call(f"/api/v1/topics/{topic}/messages?limit=500"))
        print(f"one page of {topic}: {size / 1e6:.1f} MB in {time.time() - begun:.2f} s", flush=True)
    for path in ["large/messages?limit=500", "medium/messages?limit=500", "packed/messages?limit=500",
                 "medium/search?query=a&limit=1000", "packed/export?format=jsonl"]:
        case(path, many(f"/api/v1/topics/{path}"))
    case("/metrics", many("/metrics"))
    for topic in ("large", "packed"):
        instances = []

        def begin():
            instances.extend(consumers(topic))
            return [stall(f"{instance}/records?timeout=5000") for instance in instances]
        case(f"consumers of {topic}", begin)
        for instance in instances:
            call(instance, method="DELETE")
    body = json.dumps({"records": [{"value": {"a": number, "b": "x" * 40}} for number in range(50_000)]}).encode()
    case("uploads that stop", many("/topics/sink", body, 1))
    case("producers", many("/topics/sink", body))
    return max(peaks)


with scratch() as folder:
    nodes = cluster(folder, 1, {"offsets.topic.replication.factor": 1}, first_port=PORT)
    with running(nodes):
        peak_mb = run(nodes[0].process)
sys.exit(f"more than {GOAL_MB} MB" if peak_mb > GOAL_MB else 0)
