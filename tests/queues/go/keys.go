package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// What workers made of a backlog with keys.
type keyedWork struct {
	records int
	// Those that came before the previous record of their key was done, or again after the next one.
	overtaking int
	seconds    float64
}

// Groups with and without an order work on the same backlog, with both ways in which franz-go fetches.
func (o *delayOptions) measureKeyOrder() {
	c := startDelayCluster()
	fmt.Printf("\n%8s  %-12s %-6s %10s %11s\n", "keys", "fetches", "order", "records/s", "overtaking")
	for _, keys := range o.keys {
		q := o.newQueue(c, fmt.Sprintf("keys-%d", keys))
		q.sendKeyed(0, o.records, keys)
		q.flush()
		for _, fetches := range []string{"ahead", "at-each-poll"} {
			var options []kgo.Opt
			if fetches == "at-each-poll" {
				options = append(options, kgo.ShareMaxRecordsStrict())
			}
			for _, order := range []string{"none", "key"} {
				q.useGroup(q.topic+"-"+fetches+"-"+order, map[string]string{"ottla.share.order": order})
				took := q.workOnKeys(o.records, keys, o.workers, o.phase/2, options...)
				fmt.Printf("%8d  %-12s %-6s %10.0f %11d\n", keys, fetches, order, float64(took.records)/took.seconds, took.overtaking)
				if order == "key" && took.overtaking > 0 {
					fail("records overtook others of their key; the brokers are in %s", c.folder)
				}
			}
		}
		q.client.Close()
	}
	c.remove()
}

// Workers accept what sendKeyed has sent, until all is done or the time is over. The time begins with the first records.
func (q *queue) workOnKeys(records, keys, count int, limit time.Duration, options ...kgo.Opt) (took keyedWork) {
	var workers []*kgo.Client
	for range count {
		workers = append(workers, q.worker(options...))
	}
	until("the workers", func() error { return q.hasMembers(count) })

	var lock sync.Mutex
	var start time.Time
	isDone := make([]bool, records)
	working, stop := context.WithTimeout(background, patience+limit)
	defer stop()
	// The records of one poll are in flight together, so none of them is done before all are checked.
	work := func(polled []*kgo.Record) {
		lock.Lock()
		defer lock.Unlock()
		if start.IsZero() {
			start = time.Now()
			time.AfterFunc(limit, stop)
		}
		for _, record := range polled {
			number := numberOf(record)
			isBeforeItsTurn := number >= keys && !isDone[number-keys]
			isAgainAfterItsSuccessor := isDone[number] && number+keys < records && isDone[number+keys]
			if isBeforeItsTurn || isAgainAfterItsSuccessor {
				took.overtaking++
			}
		}
		for _, record := range polled {
			if number := numberOf(record); !isDone[number] {
				isDone[number] = true
				took.records++
			}
		}
		if took.seconds = time.Since(start).Seconds(); took.records == records {
			stop()
		}
	}
	var running sync.WaitGroup
	for _, worker := range workers {
		running.Go(func() {
			for working.Err() == nil {
				if polled := worker.PollFetches(working).Records(); len(polled) > 0 {
					work(polled)
					worker.MarkAcks(kgo.AckAccept)
				}
			}
			worker.Close()
		})
	}
	running.Wait()
	if took.records == 0 {
		fail("%s: no record came", q.group)
	}
	return took
}
