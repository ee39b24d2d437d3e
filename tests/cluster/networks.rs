//! Every broker is in a network namespace of its own. A router in another one joins them, and the
//! clients are in a third. All of them belong to a process namespace that the test makes for a copy
//! of itself. Nothing of it is seen from outside, nothing of the machine's own network changes, and
//! when that copy ends, however it ends, the kernel takes everything back.
//!
//! The router silently drops what is sent over a cut link, in one direction or both. It can also
//! make the links between nodes long (`long_way.py`) or narrow.

use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};

use crate::harness::{ChildProcess, Host, eventually};
use crate::namespaces::Needs;

/// The needs of tests that cut networks.
pub const NEEDS: Needs = Needs {
    about: "cut networks",
    spaces: &["--net"],
    probe: "ip link add probe type veth peer name other && ip rule add order 10 iif probe blackhole \
            && nsenter --net=/proc/self/ns/net true && sysctl -q net.ipv4.ip_forward",
};

/// The same, for long ways between nodes.
pub const HIGH_LATENCY: Needs = Needs {
    about: "long ways between nodes",
    spaces: &["--net"],
    probe: "ip link add probe type veth peer name other && ip tuntap add probed mode tun \
            && ip rule add order 10 iif probe blackhole && nsenter --net=/proc/self/ns/net python3 -c ''",
};

/// The same, for narrow links.
pub const NARROW_LINKS: Needs = Needs {
    about: "narrow links between nodes",
    spaces: &["--net"],
    probe: "ip link add probe type veth peer name other && nsenter --net=/proc/self/ns/net true \
            && tc qdisc add dev probe root tbf rate 2mbit burst 32kbit latency 400ms",
};

/// The number of the clients' network, among those of the nodes.
const CLIENTS: i32 = 9;

/// A namespace, which exists as long as a process in it sleeps.
struct Namespace(ChildProcess);

impl Namespace {
    fn make() -> Namespace {
        let sleeper =
            ChildProcess::spawn(Command::new("unshare").args(["--net", "sleep", "infinity"]));
        let made = Namespace(sleeper);
        let own = std::fs::read_link("/proc/self/ns/net").expect("the own namespace");
        eventually("another network namespace", || {
            std::fs::read_link(made.path()).ok().filter(|other| *other != own)
        });
        made
    }

    fn path(&self) -> String {
        format!("/proc/{}/ns/net", self.0.id())
    }

    /// Returns the command that runs another one in it.
    fn enter(&self) -> Vec<String> {
        vec!["nsenter".to_owned(), format!("--net={}", self.path())]
    }

    fn ip(&self, arguments: &str) {
        let line = format!("{} ip {arguments}", self.enter().join(" "));
        run(&line);
    }

    /// Carries out several commands of `ip` at once.
    fn ip_together(&self, commands: &[String]) {
        let enter = self.enter();
        let mut ip = Command::new(&enter[0]);
        ip.args(&enter[1..]).args(["ip", "-batch", "-"]).stdin(Stdio::piped());
        let mut running = ip.spawn().expect("ip");
        let mut input = running.stdin.take().expect("its input");
        input.write_all(commands.join("\n").as_bytes()).expect("writing the commands");
        drop(input);
        assert!(running.wait().expect("ip").success(), "{commands:?}");
    }
}

fn run(line: &str) {
    let words: Vec<&str> = line.split_whitespace().collect();
    let output = Command::new(words[0]).args(&words[1..]).output().expect(line);
    assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
}

/// One side of a cut.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    Node(i32),
    Clients,
}

impl Side {
    fn number(self) -> i32 {
        match self {
            Side::Node(id) => id,
            Side::Clients => CLIENTS,
        }
    }
}

/// The networks of some nodes, and that of their clients, in which this process is.
pub struct Networks {
    router: Namespace,
    nodes: Vec<Namespace>,
    cuts: Vec<String>,
    long_way: Option<ChildProcess>,
}

impl Networks {
    pub fn make(nodes: i32) -> Networks {
        let router = Namespace::make();
        let made = Networks {
            nodes: (0..nodes).map(|_| Namespace::make()).collect(),
            router,
            cuts: Vec::new(),
            long_way: None,
        };
        let forward =
            format!("{} sysctl -q -w net.ipv4.ip_forward=1", made.router.enter().join(" "));
        run(&forward);
        for (namespace, id) in made.nodes.iter().zip(1..) {
            made.join(id, namespace.0.id(), |arguments| namespace.ip(arguments));
        }
        made.join(CLIENTS, std::process::id(), |arguments| run(&format!("ip {arguments}")));
        made
    }

    /// Lays a cable between the router and the namespace of that process.
    fn join(&self, number: i32, process: u32, there: impl Fn(&str)) {
        let Networks { router, .. } = self;
        router.ip(&format!("link add port{number} type veth peer name wire netns {process}"));
        router.ip(&format!("address add 10.0.{number}.1/24 dev port{number}"));
        router.ip(&format!("link set port{number} up"));
        there("link set lo up");
        there(&format!("address add 10.0.{number}.2/24 dev wire"));
        there("link set wire up");
        there(&format!("route add default via 10.0.{number}.1"));
    }

    /// Returns the hosts on which the nodes' processes run.
    pub fn hosts(&self) -> Vec<Host> {
        let host = |(namespace, id): (&Namespace, i32)| Host {
            address: format!("10.0.{id}.2"),
            enter: namespace.enter(),
        };
        self.nodes.iter().zip(1..).map(host).collect()
    }

    /// Drops everything from now on that the first side of each pair sends to the second.
    pub fn cut(&mut self, cuts: &[(Side, Side)]) {
        let first = self.cuts.len();
        for (from, to) in cuts {
            let (from, to, order) = (from.number(), to.number(), 10 + self.cuts.len());
            self.cuts.push(format!("order {order} iif port{from} to 10.0.{to}.0/24 blackhole"));
        }
        let rules = self.cuts[first..].iter().map(|rule| format!("rule add {rule}"));
        self.router.ip_together(&rules.collect::<Vec<_>>());
    }

    /// Drops everything from now on that others send to the listeners of that node: its own connections
    /// to them go on.
    pub fn wall(&mut self, node: i32) {
        let others = (1..=self.nodes.len() as i32).chain([CLIENTS]).filter(|from| *from != node);
        let first = self.cuts.len();
        for (order, from) in (10 + first..).zip(others) {
            let listeners = format!("to 10.0.{node}.0/24 ipproto tcp dport 1024-30000");
            self.cuts.push(format!("order {order} iif port{from} {listeners} blackhole"));
        }
        let rules = self.cuts[first..].iter().map(|rule| format!("rule add {rule}"));
        self.router.ip_together(&rules.collect::<Vec<_>>());
    }

    /// Makes everything take `one_way_ms` from one node to another. Clients stay near all of them.
    pub fn lengthen(&mut self, one_way_ms: u32) {
        let mut line = Command::new("nsenter");
        line.arg(format!("--net={}", self.router.path())).args(["python3", "-c"]);
        line.arg(include_str!("long_way.py")).arg(one_way_ms.to_string());
        let mut carrier = ChildProcess::spawn(line.stdin(Stdio::piped()).stdout(Stdio::piped()));
        let mut printed = String::new();
        let output = carrier.stdout.take().expect("its output");
        BufReader::new(output).read_line(&mut printed).expect("text");
        assert_eq!(printed.trim(), "ready", "the long way is there");
        self.long_way = Some(carrier);
        self.router.ip("link set long up");
        self.router.ip("route add default dev long table 100");
        let nodes = 1..=self.nodes.len();
        for (from, to) in nodes.clone().flat_map(|from| nodes.clone().map(move |to| (from, to))) {
            if from != to {
                self.router
                    .ip(&format!("rule add order 200 iif port{from} to 10.0.{to}.0/24 table 100"));
            }
        }
    }

    /// Lets no more than `megabits` through to each node in a second. The rest waits for up to 400
    /// ms, as in a router of its own.
    pub fn narrow(&self, megabits: u32) {
        for node in 1..=self.nodes.len() {
            let line = format!(
                "{} tc qdisc add dev port{node} root tbf rate {megabits}mbit burst 32kbit latency 400ms",
                self.router.enter().join(" ")
            );
            run(&line);
        }
    }

    /// Lets everything through again.
    pub fn heal(&mut self) {
        for rule in self.cuts.drain(..) {
            self.router.ip(&format!("rule delete {rule}"));
        }
    }
}
