package main

import (
	"context"
	"flag"
	"fmt"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const benchPartitions = 12

type benchRun struct {
	cluster *cluster
	queue   *queue
	backlog int
	groups  int
}

// Counts so far, or the difference of two.
type reading struct {
	records, seconds, brokersCPU, compilersCPU, clientCPU float64
}

func bench(arguments []string) {
	flags := flag.NewFlagSet("bench", flag.ExitOnError)
	records := flags.Int("records", 5_000_000, "the backlog")
	seconds := flags.Int("seconds", 12, "for each figure, at most")
	warmUp := flags.Int("warm-up", 90, "seconds for Kafka's JVMs")
	kinds := flags.String("on", "ottla,kafka", "which brokers")
	counts := flags.String("workers", "1,10,100", "how many workers")
	check(flags.Parse(arguments))
	// The client shares the cores with the brokers, so it collects its garbage seldom.
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(512 << 20)

	fmt.Printf("%-6s %8s %10s %8s   CPU seconds for a million records: brokers, their JIT alone, client\n", "", "workers", "records/s", "seconds")
	for kind := range strings.SplitSeq(*kinds, ",") {
		b := &benchRun{cluster: startCluster(kind, "group.share.heartbeat.interval.ms=1000"), backlog: *records}
		b.queue = newQueue(b.cluster.brokers, "bench", benchPartitions, nil)
		b.queue.send(0, *records)
		b.queue.flush()
		// Both create their internal topics and read the backlog once.
		b.measure(10, 3*time.Second)
		for end := time.Now().Add(time.Duration(*warmUp) * time.Second); kind == "kafka" && time.Now().Before(end); {
			b.measure(10, time.Until(end))
		}
		for count := range strings.SplitSeq(*counts, ",") {
			took := b.measure(must(strconv.Atoi(count)), time.Duration(*seconds)*time.Second)
			fmt.Printf("%-6s %8s %10.0f %8.1f %44.2f %16.2f %7.2f\n", kind, count, took.records/took.seconds, took.seconds,
				took.brokersCPU*1e6/took.records, took.compilersCPU*1e6/took.records, took.clientCPU*1e6/took.records)
		}
		b.queue.client.Close()
		b.cluster.remove()
	}
}

// A new group works on the backlog. Each worker is a client with its own connections, and accepts what it polls.
// The brokers hand out only as many records as there are locks before they want them accepted, so counting polls is enough.
func (b *benchRun) measure(count int, limit time.Duration) reading {
	b.groups++
	b.queue.useGroup(fmt.Sprintf("bench-%d", b.groups), nil)
	var taken, again, refused atomic.Int64
	var workers []*kgo.Client
	for range count {
		workers = append(workers, b.queue.worker(kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if !results.Ok() {
				refused.Add(1)
			}
		})))
	}
	until("the workers", func() error { return b.queue.hasMembers(count) })

	working, stop := context.WithCancel(background)
	var running sync.WaitGroup
	for _, worker := range workers {
		running.Go(func() {
			for working.Err() == nil {
				var first, repeated int64
				worker.PollFetches(working).EachRecord(func(record *kgo.Record) {
					if record.DeliveryCount() == 1 {
						first++
					} else {
						repeated++
					}
				})
				taken.Add(first)
				again.Add(repeated)
			}
			worker.Close()
		})
	}
	start := time.Now()
	read := func() reading {
		brokers, compilers := b.cluster.cpuSeconds()
		return reading{float64(taken.Load()), time.Since(start).Seconds(), brokers, compilers, cpuSeconds("/proc/self")}
	}
	// What the workers had fetched before they began does not count.
	until("the first records", func() error {
		if taken.Load() < int64(min(b.backlog/10, 50_000)) {
			return fmt.Errorf("%d have come", taken.Load())
		}
		return nil
	})
	before := read()
	for end := time.Now().Add(limit); time.Now().Before(end) && taken.Load() < int64(b.backlog)*4/5; {
		time.Sleep(20 * time.Millisecond)
	}
	after := read()
	if again.Load() > 0 || refused.Load() > 0 {
		fmt.Printf("%s, %d workers: %d records came again and do not count; %d acknowledgements failed\n", b.cluster.kind, count, again.Load(), refused.Load())
	}
	stop()
	running.Wait()
	return reading{after.records - before.records, after.seconds - before.seconds, after.brokersCPU - before.brokersCPU,
		after.compilersCPU - before.compilersCPU, after.clientCPU - before.clientCPU}
}
