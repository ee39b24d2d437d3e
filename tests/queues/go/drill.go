package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	lockDuration = 10 * time.Second
	// A dead member keeps its partitions until its session ends. With so many workers, each partition has a living one.
	drillWorkers    = 12
	drillPartitions = 3
)

type drillRun struct {
	cluster *cluster
	queue   *queue
	ledger  *ledger
	random  *rand.Rand
	workers []*workerProcess
}

func drill(arguments []string) {
	flags := flag.NewFlagSet("drill", flag.ExitOnError)
	records := flags.Int("records", 1_000_000, "how many records pass")
	seconds := flags.Int("seconds", 150, "over how many seconds they are sent")
	seed := flags.Uint64("seed", rand.Uint64N(1_000_000), "chooses the victims")
	kind := flags.String("on", "ottla", "ottla or kafka")
	check(flags.Parse(arguments))

	d := &drillRun{ledger: &ledger{records: make([]history, *records)}, random: rand.New(rand.NewPCG(*seed, 0))}
	// No record is to be given up because its workers keep dying.
	d.cluster = startCluster(*kind, "group.share.max.delivery.count.limit=25", "group.share.min.record.lock.duration.ms=1000",
		"group.share.min.session.timeout.ms=4000", "group.share.heartbeat.interval.ms=500",
		"offsets.topic.num.partitions=3", "share.coordinator.state.topic.num.partitions=3")
	fmt.Printf("seed %d; locks last %v; the brokers are in %s\n", *seed, lockDuration, d.cluster.folder)
	d.queue = newQueue(d.cluster.brokers, "drill", drillPartitions, map[string]string{"share.delivery.count.limit": "25",
		"share.record.lock.duration.ms": fmt.Sprint(lockDuration.Milliseconds()), "share.session.timeout.ms": "4000"})
	for range drillWorkers {
		d.workers = append(d.workers, d.startWorker())
	}
	until("the workers", func() error { return d.queue.hasMembers(drillWorkers) })

	end := time.Now().Add(time.Duration(*seconds) * time.Second)
	var sending sync.WaitGroup
	sending.Go(func() { d.sendEvenly(*records, *seconds) })
	for round := 0; time.Now().Before(end); round++ {
		d.freezeAndKillWorkers()
		d.killBroker(round)
	}
	sending.Wait()
	until("the group to have no lag", d.queue.isDone)
	for _, one := range d.workers {
		one.kill()
	}
	fmt.Printf("%d workers and %d brokers died\n", len(d.ledger.deaths), len(d.ledger.outages))
	if broken := d.ledger.judge(); len(broken) > 0 {
		fail("%s", strings.Join(broken, "\n"))
	}
	d.cluster.remove()
	fmt.Println("ok: none came again after its acceptance, none is lost, none came late")
}

func (d *drillRun) sendEvenly(records, seconds int) {
	start, steps := time.Now(), seconds*50
	for step := range steps {
		time.Sleep(time.Until(start.Add(time.Duration(step) * time.Second / 50)))
		d.queue.send(records*step/steps, records*(step+1)/steps)
	}
	d.queue.flush()
}

// A killed worker's connections close. A frozen one's stay open, as when its machine dies, so only its locks' end frees its
// records. No broker dies until they are due.
func (d *drillRun) freezeAndKillWorkers() {
	frozen := d.takeVictim(5 * time.Second)
	check(frozen.command.Process.Signal(syscall.SIGSTOP))
	at := time.Now()
	for time.Since(at) < lockDuration {
		d.killWorker()
	}
	time.Sleep(time.Until(at.Add(lockDuration + grace)))
	d.ledger.deaths = append(d.ledger.deaths, death{"frozen", at, frozen.kill()})
}

func (d *drillRun) killWorker() {
	time.Sleep(time.Duration(500+d.random.IntN(1500)) * time.Millisecond)
	victim := d.takeVictim(time.Duration(d.random.IntN(3)) * time.Second / 2)
	d.ledger.deaths = append(d.ledger.deaths, death{"killed", time.Now(), victim.kill()})
}

// Any worker, and another one starts in its place. It has so long to take records first.
func (d *drillRun) takeVictim(wait time.Duration) *workerProcess {
	place := d.random.IntN(len(d.workers))
	victim := d.workers[place]
	d.workers[place] = d.startWorker()
	select {
	case <-victim.hasTaken:
	case <-time.After(wait):
	}
	return victim
}

func (d *drillRun) killBroker(round int) {
	roles := []struct {
		name string
		find func(partition int32) (int32, error)
	}{{"leader", d.queue.leader}, {"share coordinator", d.queue.shareCoordinator}, {"group coordinator", d.queue.groupCoordinator}}
	role, partition := roles[round%len(roles)], d.random.Int32N(drillPartitions)
	var id int32
	until("the "+role.name, func() (err error) {
		id, err = role.find(partition)
		return err
	})
	from := time.Now()
	d.cluster.kill(id)
	// It is back before it is missed, or after others have taken over.
	for range 1 + d.random.IntN(6) {
		d.killWorker()
	}
	d.cluster.start(id)
	until("the broker to answer", func() error { return d.queue.answers(id) })
	until("all replicas to be in sync", d.queue.isWhole)
	d.ledger.outages = append(d.ledger.outages, outage{from, time.Now()})
	fmt.Printf("%s killed broker %d, the %s of partition %d; all in sync after %.1f s\n",
		from.Format(time.TimeOnly), id, role.name, partition, time.Since(from).Seconds())
}

type workerProcess struct {
	command *exec.Cmd
	// Whoever waits here hears when the worker next takes records.
	hasTaken chan struct{}
	// Its last event, once it is dead.
	last chan event
}

func (d *drillRun) startWorker() *workerProcess {
	command := exec.Command(must(os.Executable()), "worker", strings.Join(d.cluster.brokers, ","), d.queue.topic)
	command.Stderr = os.Stderr
	lines := json.NewDecoder(must(command.StdoutPipe()))
	spawn(command)
	process := &workerProcess{command, make(chan struct{}), make(chan event, 1)}
	go func() {
		var last event
		for {
			var told event
			if lines.Decode(&told) != nil {
				process.last <- last
				return
			}
			d.ledger.note(told)
			if last = told; told.Kind == delivered {
				select {
				case process.hasTaken <- struct{}{}:
				default:
				}
			}
		}
	}()
	return process
}

func (w *workerProcess) kill() event {
	check(w.command.Process.Kill())
	last := <-w.last
	if _ = w.command.Wait(); w.command.ProcessState.Exited() {
		fail("a worker had ended by itself")
	}
	return last
}
