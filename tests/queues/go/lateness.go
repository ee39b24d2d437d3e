package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A record belongs to the phase in which it is due.
type phase struct {
	name     string
	from, to time.Time
}

type latenessRun struct {
	*delayOptions
	cluster *cluster
	queue   *queue
	// By the records' numbers, in microseconds of the clock that the brokers use too. 0: it has not come.
	dues, receipts []atomic.Int64
	come, again    atomic.Int64
	phases         []phase
}

// Workers take delayed records as they fall due, while brokers die. In the end a tool wakes the rest.
func (o *delayOptions) measureLateness() {
	r := &latenessRun{delayOptions: o, cluster: startDelayCluster(), dues: make([]atomic.Int64, o.records), receipts: make([]atomic.Int64, o.records)}
	r.queue = o.newQueue(r.cluster, "delays")
	fmt.Printf("\n%d records with %s delays from %v to %v; the brokers are in %s\n", o.records, o.distribution, o.shortest, o.longest, r.cluster.folder)
	working, stop := context.WithCancel(background)
	var running sync.WaitGroup
	for range o.workers {
		running.Go(func() { r.work(working) })
	}
	until("the workers", func() error { return r.queue.hasMembers(o.workers) })
	until("the group to begin", r.queue.isDone)

	r.during("producing", 0, r.produce)
	r.during("calm", o.phase, func() {})
	r.during("leader killed", o.phase, func() { r.killAndStart(o.phase/4, nodeOf("leader", r.queue.leader)) })
	r.during("coordinator killed", o.phase, func() { r.killAndStart(o.phase/4, nodeOf("share coordinator", r.queue.shareCoordinator)) })
	r.during("all restarted", o.phase, func() { r.killAndStart(0, 1, 2, 3) })
	end := r.phases[len(r.phases)-1].to
	// Later records keep coming, so only the time can end this wait.
	for time.Since(end) < patience && r.count(phase{to: end}).missing > 0 {
		time.Sleep(time.Second)
	}
	r.report()

	r.wakeTheRest()
	stop()
	running.Wait()
	until("the group to have no lag", r.queue.isDone)
	r.queue.client.Close()
	r.cluster.remove()
}

// Errors are what the phases are about; the client goes on by itself.
func (r *latenessRun) work(working context.Context) {
	worker := r.queue.worker()
	defer worker.Close()
	for working.Err() == nil {
		fetches := worker.PollFetches(working)
		now := time.Now().UnixMicro()
		fetches.EachRecord(func(record *kgo.Record) {
			if r.receipts[numberOf(record)].CompareAndSwap(0, now) {
				r.come.Add(1)
			} else {
				r.again.Add(1)
			}
		})
		worker.MarkAcks(kgo.AckAccept)
	}
}

func (r *latenessRun) during(name string, atLeast time.Duration, act func()) {
	from := time.Now()
	if len(r.phases) > 0 {
		from = r.phases[len(r.phases)-1].to
	}
	act()
	time.Sleep(time.Until(from.Add(atLeast)))
	r.phases = append(r.phases, phase{name, from, time.Now()})
	fmt.Printf("%s after \"%s\": %s\n", time.Now().Format(time.TimeOnly), name, r.footprint())
}

func (r *latenessRun) footprint() string {
	c := r.cluster
	return fmt.Sprintf("%d records have not come; the nodes have %.1f, %.1f and %.1f MB of anonymous memory, and %.1f MB of state",
		int64(r.records)-r.come.Load(), c.anonymousMegabytes(1), c.anonymousMegabytes(2), c.anonymousMegabytes(3), c.logMegabytes(1, stateTopic))
}

func (r *latenessRun) produce() {
	start := time.Now()
	for number := range r.records {
		if r.rate > 0 && number%max(r.rate/100, 1) == 0 {
			time.Sleep(time.Until(start.Add(time.Duration(number) * time.Second / time.Duration(r.rate))))
		}
		r.sendDelayed(r.queue, number, r.shortest, func(due time.Time) { r.dues[number].Store(due.UnixMicro()) })
	}
	r.queue.flush()
}

func (r *latenessRun) killAndStart(down time.Duration, nodes ...int32) {
	q := r.queue
	var roles []string
	for role, find := range map[string]func(int32) (int32, error){
		"leader": q.leader, "share coordinator": q.shareCoordinator, "group coordinator": q.groupCoordinator, "controller": q.controller} {
		if slices.Contains(nodes, nodeOf(role, find)) {
			roles = append(roles, role)
		}
	}
	slices.Sort(roles)
	fmt.Printf("%s kill -9 of %v: %s\n", time.Now().Format(time.TimeOnly), nodes, strings.Join(roles, ", "))
	for _, id := range nodes {
		r.cluster.kill(id)
	}
	time.Sleep(down)
	for _, id := range nodes {
		r.cluster.start(id)
	}
	for _, id := range nodes {
		until("the broker to answer", func() error { return q.answers(id) })
	}
	until("all replicas to be in sync", q.isWhole)
}

// The records that were due in a phase.
type dueRecords struct {
	// Of those that have come, in ascending order.
	lateness []time.Duration
	missing  int
}

func (r *latenessRun) count(of phase) (found dueRecords) {
	from, to := of.from.UnixMicro(), of.to.UnixMicro()
	for number := range r.dues {
		switch due, receipt := r.dues[number].Load(), r.receipts[number].Load(); {
		case due < from || due >= to:
		case receipt == 0:
			found.missing++
		default:
			found.lateness = append(found.lateness, time.Duration(receipt-due)*time.Microsecond)
		}
	}
	slices.Sort(found.lateness)
	return found
}

func (d dueRecords) quantileMs(share float64) float64 {
	if len(d.lateness) == 0 {
		return math.NaN()
	}
	return d.lateness[int(math.Ceil(share*float64(len(d.lateness))))-1].Seconds() * 1000
}

func (r *latenessRun) report() {
	all := phase{"together", r.phases[0].from, r.phases[len(r.phases)-1].to}
	fmt.Printf("\n%-20s %8s %9s %9s %9s %9s %12s %8s\n", "phase", "seconds", "due", "p50, ms", "p99, ms", "max, ms", "over 50 ms", "missing")
	for _, one := range append(slices.Clone(r.phases), all) {
		found := r.count(one)
		inTime, _ := slices.BinarySearch(found.lateness, 50*time.Millisecond+1)
		fmt.Printf("%-20s %8.1f %9d %9.1f %9.1f %9.1f %12d %8d\n", one.name, one.to.Sub(one.from).Seconds(), len(found.lateness)+found.missing,
			found.quantileMs(0.5), found.quantileMs(0.99), found.quantileMs(1), len(found.lateness)-inTime, found.missing)
	}
	early := 0
	for number := range r.dues {
		if receipt := r.receipts[number].Load(); receipt != 0 && receipt < r.dues[number].Load() {
			early++
		}
	}
	fmt.Printf("%d records came early, and %d came again\n", early, r.again.Load())
	switch found := r.count(all); {
	case early > 0 || found.missing > 0:
		fail("%d records came early, and %d that are due have not come", early, found.missing)
	case len(found.lateness) == 0:
		fail("no record fell due, so the run shows nothing: give it more records or shorter delays")
	}
}

func (r *latenessRun) wakeTheRest() {
	rest, again, start := int64(r.records)-r.come.Load(), r.again.Load(), time.Now()
	wake := exec.Command(os.Getenv("OTTLA"), "share-groups", "--bootstrap-server", strings.Join(r.cluster.brokers, ","),
		"--group", r.queue.group, "--topic", r.queue.topic, "--wake", "--all-sleepers", "--execute")
	wake.Stdout, wake.Stderr = os.Stdout, os.Stderr
	fmt.Println()
	spawn(wake)
	check(wake.Wait())
	woken := time.Since(start)
	for come, since := r.come.Load(), time.Now(); come < int64(r.records) && time.Since(since) < patience; time.Sleep(50 * time.Millisecond) {
		if now := r.come.Load(); now > come {
			come, since = now, time.Now()
		}
	}
	fmt.Printf("woke the other %d in %.1f s; after %.1f s, %s; %d came again\n",
		rest, woken.Seconds(), time.Since(start).Seconds(), r.footprint(), r.again.Load()-again)
	if r.come.Load() < int64(r.records) {
		fail("only %d of %d records have come", r.come.Load(), r.records)
	}
	fmt.Printf("ok: all %d records have come, none before its time\n", r.records)
}
