package main

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
)

// Without it Kafka would log as the jars of its tests say.
const kafkaLog = `rootLogger.level = warn
rootLogger.appenderRef.out.ref = out
appender.out.type = Console
appender.out.name = out
`

var children struct {
	sync.Mutex
	all []*os.Process
}

func spawn(command *exec.Cmd) {
	children.Lock()
	err := command.Start()
	if err == nil {
		children.all = append(children.all, command.Process)
	}
	children.Unlock()
	check(err)
}

// The last thing that the program does: it keeps the lock, so that nothing starts afterwards.
func killChildren() {
	children.Lock()
	for _, child := range children.all {
		_ = child.Kill() // Most have ended.
	}
}

// Three nodes of Ottla or of Kafka, each a broker and a controller. Both get the same files.
type cluster struct {
	kind    string
	folder  string
	brokers []string
	nodes   map[int32]*exec.Cmd
}

func startCluster(kind string, settings ...string) *cluster {
	if kind != "ottla" && kind != "kafka" {
		fail("'%s' is neither ottla nor kafka", kind)
	}
	c := &cluster{kind: kind, folder: must(os.MkdirTemp("", "queues-")), nodes: map[int32]*exec.Cmd{}}
	check(os.WriteFile(filepath.Join(c.folder, "log4j2.properties"), []byte(kafkaLog), 0o644))
	addresses := freeAddresses(6)
	c.brokers = addresses[:3]
	for id := int32(1); id <= 3; id++ {
		lines := append([]string{
			"process.roles=broker,controller",
			fmt.Sprintf("node.id=%d", id),
			fmt.Sprintf("controller.quorum.voters=1@%s,2@%s,3@%s", addresses[3], addresses[4], addresses[5]),
			fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://%s", addresses[id-1], addresses[id+2]),
			"controller.listener.names=CONTROLLER",
			"log.dirs=" + c.file(id, "data"),
			"min.insync.replicas=2",
			"ottla.http.listeners=",
			"group.share.min.heartbeat.interval.ms=500",
		}, settings...)
		check(os.WriteFile(c.file(id, "properties"), []byte(strings.Join(lines, "\n")+"\n"), 0o644))
		if kind == "kafka" {
			format := java("-XX:TieredStopAtLevel=1", "kafka.tools.StorageTool", "format", "--cluster-id", "MkU3OEVBNTcwNTJENDM2Qg",
				"--config", c.file(id, "properties"))
			if said, err := format.CombinedOutput(); err != nil {
				fail("Kafka cannot format its folder: %v\n%s", err, said)
			}
		}
	}
	for id := int32(1); id <= 3; id++ {
		c.start(id)
	}
	return c
}

// Below the ports that the system gives to connections, so that none is taken while its node is down.
func freeAddresses(count int) (addresses []string) {
	for port := 21_000 + rand.IntN(10_000); len(addresses) < count; port++ {
		if listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port)); err == nil {
			addresses = append(addresses, listener.Addr().String())
			check(listener.Close())
		}
	}
	return addresses
}

func java(arguments ...string) *exec.Cmd {
	return exec.Command("java", append([]string{"-cp", os.Getenv("KAFKA_JARS") + "/*"}, arguments...)...)
}

func (c *cluster) file(id int32, ending string) string {
	return filepath.Join(c.folder, fmt.Sprintf("%d.%s", id, ending))
}

func (c *cluster) start(id int32) {
	node := exec.Command(os.Getenv("OTTLA"), "broker", "--config", c.file(id, "properties"))
	if c.kind == "kafka" {
		// The heap and the collector of Kafka's own start script.
		node = java("-Xmx1g", "-Xms1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
			// Compilers that end would take their count of CPU time along.
			"-XX:-UseDynamicNumberOfCompilerThreads",
			"-Dlog4j2.configurationFile="+filepath.Join(c.folder, "log4j2.properties"), "kafka.Kafka", c.file(id, "properties"))
	}
	log := must(os.OpenFile(c.file(id, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644))
	defer log.Close()
	node.Stdout, node.Stderr = log, log
	spawn(node)
	c.nodes[id] = node
}

func (c *cluster) kill(id int32) {
	node := c.nodes[id]
	check(node.Process.Kill())
	if _ = node.Wait(); node.ProcessState.Exited() {
		fail("node %d had ended by itself; see %s", id, c.file(id, "log"))
	}
}

func (c *cluster) remove() {
	for id := range c.nodes {
		c.kill(id)
	}
	check(os.RemoveAll(c.folder))
}

// What the three nodes have used so far, and how much of it in the JVM's compilers.
func (c *cluster) cpuSeconds() (all, compilers float64) {
	for _, node := range c.nodes {
		all += cpuSeconds(fmt.Sprintf("/proc/%d", node.Process.Pid))
		for _, thread := range must(filepath.Glob(fmt.Sprintf("/proc/%d/task/*", node.Process.Pid))) {
			if name, _ := os.ReadFile(thread + "/comm"); strings.Contains(string(name), " CompilerThre") {
				compilers += cpuSeconds(thread)
			}
		}
	}
	return all, compilers
}

// A node's resident memory without the files that it has mapped. Only Linux tells.
func (c *cluster) anonymousMegabytes(id int32) float64 {
	_, rest, _ := strings.Cut(string(must(os.ReadFile(fmt.Sprintf("/proc/%d/status", c.nodes[id].Process.Pid)))), "RssAnon:")
	return float64(must(strconv.Atoi(strings.Fields(rest)[0]))) * 1024 / 1e6
}

// The size of a topic's logs on one node.
func (c *cluster) logMegabytes(id int32, topic string) (sum float64) {
	for _, segment := range must(filepath.Glob(filepath.Join(c.file(id, "data"), topic+"-*", "*.log"))) {
		// It may have been pruned just now.
		if file, err := os.Stat(segment); err == nil {
			sum += float64(file.Size()) / 1e6
		}
	}
	return sum
}

// Only Linux tells, in hundredths of a second.
func cpuSeconds(folder string) float64 {
	stat := string(must(os.ReadFile(folder + "/stat")))
	fields := strings.Fields(stat[strings.LastIndex(stat, ")")+1:])
	return float64(must(strconv.Atoi(fields[11]))+must(strconv.Atoi(fields[12]))) / 100
}
