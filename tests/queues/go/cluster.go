package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
)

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

// Three nodes of Ottla or of Kafka, each a broker and a controller. tests/clients/launcher.py runs them, and they end with this program.
type cluster struct {
	kind     string
	folder   string
	brokers  []string
	launcher *exec.Cmd
	asking   sync.Mutex
	commands io.WriteCloser
	answers  *bufio.Scanner
}

func startCluster(kind string, settings ...string) *cluster {
	if kind != "ottla" && kind != "kafka" {
		fail("'%s' is neither ottla nor kafka", kind)
	}
	c := &cluster{kind: kind, folder: must(os.MkdirTemp("", "queues-"))}
	c.launcher = exec.Command("python3", "-m", "launcher", "nodes", c.folder)
	for _, setting := range append([]string{"min.insync.replicas=2", "group.share.min.heartbeat.interval.ms=500"}, settings...) {
		c.launcher.Args = append(c.launcher.Args, "--set", setting)
	}
	if kind == "kafka" {
		c.launcher.Args = append(c.launcher.Args, "--kafka", os.Getenv("KAFKA_JARS")+"/*")
	}
	c.launcher.Stderr = os.Stderr
	c.commands, c.answers = must(c.launcher.StdinPipe()), bufio.NewScanner(must(c.launcher.StdoutPipe()))
	// Not by spawn: a launcher that is killed would leave its nodes running.
	check(c.launcher.Start())
	c.brokers = strings.Split(c.answer(), ",")
	return c
}

func (c *cluster) answer() string {
	if !c.answers.Scan() {
		fail("the launcher has ended; the brokers are in %s", c.folder)
	}
	return c.answers.Text()
}

// Gives the node's process id, or for "url" that of its HTTP listener. Fails if any node has ended by itself.
func (c *cluster) ask(command string, id int32) string {
	c.asking.Lock()
	defer c.asking.Unlock()
	must(fmt.Fprintln(c.commands, command, id))
	return c.answer()
}

func (c *cluster) start(id int32) { c.ask("start", id) }

func (c *cluster) kill(id int32) { c.ask("kill", id) }

func (c *cluster) remove() {
	c.ask("pid", 1)
	check(c.commands.Close())
	check(c.launcher.Wait())
	check(os.RemoveAll(c.folder))
}

// What the three nodes have used so far, and how much of it in the JVM's compilers.
func (c *cluster) cpuSeconds() (all, compilers float64) {
	for id := int32(1); id <= 3; id++ {
		process := "/proc/" + c.ask("pid", id)
		all += cpuSeconds(process)
		for _, thread := range must(filepath.Glob(process + "/task/*")) {
			if name, _ := os.ReadFile(thread + "/comm"); strings.Contains(string(name), " CompilerThre") {
				compilers += cpuSeconds(thread)
			}
		}
	}
	return all, compilers
}

// A node's resident memory without the files that it has mapped. Only Linux tells.
func (c *cluster) anonymousMegabytes(id int32) float64 {
	_, rest, _ := strings.Cut(string(must(os.ReadFile("/proc/"+c.ask("pid", id)+"/status"))), "RssAnon:")
	return float64(must(strconv.Atoi(strings.Fields(rest)[0]))) * 1024 / 1e6
}

// The size of a topic's logs on one node.
func (c *cluster) logMegabytes(id int32, topic string) (sum float64) {
	for _, segment := range must(filepath.Glob(filepath.Join(c.folder, fmt.Sprintf("node-%d", id), "data", topic+"-*", "*.log"))) {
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
