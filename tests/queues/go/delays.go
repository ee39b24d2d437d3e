package main

import (
	"context"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const stateTopic = "__share_group_state"

type delayOptions struct {
	records, rate, workers, partitions, batchBytes int
	sleepers, keys                                 []int
	shortest, longest, phase                       time.Duration
	distribution, compression                      string
	random                                         *rand.Rand
}

func delays(arguments []string) {
	o, flags := &delayOptions{}, flag.NewFlagSet("delays", flag.ExitOnError)
	parts := flags.String("parts", "memory,lateness,order", "what is measured, each on brokers of its own")
	flags.IntVar(&o.records, "records", 1_000_000, "for lateness and order")
	flags.IntVar(&o.rate, "rate", 25_000, "records produced a second, for lateness; 0: as many as can be")
	flags.DurationVar(&o.shortest, "shortest", time.Second, "the shortest delay")
	flags.DurationVar(&o.longest, "longest", 30*24*time.Hour, "the longest delay")
	flags.StringVar(&o.distribution, "distribution", "log-uniform", "of the delays: log-uniform or uniform")
	flags.DurationVar(&o.phase, "phase", 20*time.Second, "the length of the calm phase and of each with a failure; a figure for order takes half")
	sleepers := flags.String("sleepers", "1000,100000,1000000", "at which numbers memory is measured")
	keys := flags.String("keys", "10000,100", "with how many keys order is measured")
	flags.IntVar(&o.workers, "workers", 4, "how many workers")
	flags.IntVar(&o.partitions, "partitions", 1, "how many partitions")
	flags.IntVar(&o.batchBytes, "batch-bytes", 16<<10, "the producer's largest batch, before compression")
	flags.StringVar(&o.compression, "compression", "none", "none, gzip, snappy, lz4 or zstd")
	seed := flags.Uint64("seed", rand.Uint64N(1_000_000), "chooses the delays")
	check(flags.Parse(arguments))
	o.sleepers, o.keys, o.random = counts("sleepers", *sleepers), counts("keys", *keys), rand.New(rand.NewPCG(*seed, 0))
	o.validate()
	known := map[string]func(){"memory": o.measureMemory, "lateness": o.measureLateness, "order": o.measureKeyOrder}
	for part := range strings.SplitSeq(*parts, ",") {
		if known[part] == nil {
			fail("-parts: '%s' is none of memory, lateness and order", part)
		}
	}
	// The client shares the cores with the brokers, so it collects its garbage seldom.
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(512<<20 + int64(o.records)*32)

	fmt.Printf("seed %d\n", *seed)
	for part := range strings.SplitSeq(*parts, ",") {
		known[part]()
	}
}

func counts(name, list string) (all []int) {
	for part := range strings.SplitSeq(list, ",") {
		count, err := strconv.Atoi(part)
		if err != nil || count < 1 {
			fail("-%s: '%s' is not a number from 1 on", name, part)
		}
		all = append(all, count)
	}
	return all
}

func (o *delayOptions) validate() {
	_, isCodec := codecs[o.compression]
	switch {
	case min(o.records, o.workers, o.partitions) < 1 || o.rate < 0 || o.phase <= 0:
		fail("-records, -workers, -partitions and -phase must be above 0, and -rate not below")
	case o.shortest < time.Millisecond || o.longest < o.shortest:
		fail("-shortest must be at least 1ms, and -longest at least as long")
	case o.distribution != "log-uniform" && o.distribution != "uniform":
		fail("-distribution: '%s' is neither log-uniform nor uniform", o.distribution)
	case !isCodec:
		fail("-compression: '%s' is none of none, gzip, snappy, lz4 and zstd", o.compression)
	}
}

func startDelayCluster() *cluster {
	c := startCluster("ottla", "group.share.heartbeat.interval.ms=1000", "log.retention.ms=-1")
	// So that the internal topics are there before anything is timed.
	q := newQueue(c.brokers, "first", 1, nil)
	worker := q.workerAfter(1)
	q.expect(worker, accept, "0#1")
	q.finish(worker)
	until("all replicas to be in sync", q.isWhole)
	q.client.Close()
	return c
}

// The first partition's share coordinator is the node that would lead it last. So the two fail, and are measured, apart.
func (o *delayOptions) newQueue(c *cluster, name string) *queue {
	q := newQueue(c.brokers, name, int32(o.partitions), nil,
		kgo.ProducerBatchMaxBytes(int32(o.batchBytes)), kgo.ProducerBatchCompression(codecs[o.compression]))
	var last int32
	// Each request may go to another broker, and that one may not have heard of the topic yet.
	until("the replicas of "+name, func() error {
		topic, err := q.described()
		for _, partition := range topic.Partitions {
			if partition.Partition == 0 {
				last = partition.Replicas[2]
			}
		}
		return err
	})
	for attempt := 1; attempt < 100 && nodeOf("share coordinator", q.shareCoordinator) != last; attempt++ {
		q.group = fmt.Sprintf("%s-%d", name, attempt)
	}
	q.useGroup(q.group, nil)
	return q
}

// Sends a record with a random delay. Its value is text that packs to about half.
func (o *delayOptions) sendDelayed(q *queue, number int, shortest time.Duration, note func(due time.Time)) {
	low, high, share := float64(shortest), float64(max(o.longest, shortest)), o.random.Float64()
	delay := low + (high-low)*share
	if o.distribution == "log-uniform" {
		delay = low * math.Pow(high/low, share)
	}
	record, due := q.delayed(number, time.Duration(delay))
	for index := 8; index < recordBytes; index++ {
		record.Value[index] = 'a' + byte(o.random.Uint32()%16)
	}
	note(due)
	q.produce(record)
}

// A group takes up a backlog of which nothing is due within an hour. Each number gets new brokers.
func (o *delayOptions) measureMemory() {
	fmt.Printf("\n%9s %12s %9s   anonymous memory in MB: before, at most, afterwards\n", "sleepers", "taken up in", "state")
	for _, count := range o.sleepers {
		c := startDelayCluster()
		q := o.newQueue(c, "sleepers")
		for number := range count {
			o.sendDelayed(q, number, max(o.shortest, time.Hour), func(time.Time) {})
		}
		q.flush()
		leader, coordinator := nodeOf("leader", q.leader), nodeOf("share coordinator", q.shareCoordinator)
		nodes := []int32{leader, coordinator, 1 + 2 + 3 - leader - coordinator}
		if leader == coordinator {
			fail("node %d is the leader and the share coordinator", leader)
		}
		// In this mode it fetches only once it polls.
		worker := q.worker(kgo.ShareMaxRecordsStrict())
		until("the worker", func() error { return q.hasMembers(1) })
		before := settledMemory(c, nodes)
		most, start := append([]float64{}, before...), time.Now()
		polling, stop := context.WithCancel(background)
		go refuseRecords(polling, worker)
		for q.isDone() != nil {
			if time.Since(start) > patience*time.Duration(1+count/1_000_000) {
				fail("the sleepers are not taken up: %v; the brokers are in %s", q.isDone(), c.folder)
			}
			time.Sleep(20 * time.Millisecond)
			for index, id := range nodes {
				most[index] = max(most[index], c.anonymousMegabytes(id))
			}
		}
		took, after := time.Since(start), settledMemory(c, nodes)
		fmt.Printf("%9d %10.2f s %6.1f MB", count, took.Seconds(), c.logMegabytes(coordinator, stateTopic))
		for index, role := range []string{"leader", "coordinator", "third node"} {
			fmt.Printf("   %s %.1f, %.1f, %.1f", role, before[index], max(most[index], after[index]), after[index])
		}
		fmt.Println()
		stop()
		worker.Close()
		q.client.Close()
		c.remove()
	}
}

func refuseRecords(polling context.Context, worker *kgo.Client) {
	for polling.Err() == nil {
		worker.PollFetches(polling).EachRecord(func(record *kgo.Record) { fail("record %d came an hour early, or more", numberOf(record)) })
	}
}

// The brokers' allocator keeps freed pages for a moment.
func settledMemory(c *cluster, nodes []int32) (megabytes []float64) {
	time.Sleep(3 * time.Second)
	for _, id := range nodes {
		megabytes = append(megabytes, c.anonymousMegabytes(id))
	}
	return megabytes
}
