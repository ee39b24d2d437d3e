package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The cases mostly wait, so they run beside each other, each on a queue of its own.
func modes([]string) {
	var running sync.WaitGroup
	start := func(name string, run func(*queue), settings map[string]string, producing ...kgo.Opt) {
		running.Go(func() {
			run(newQueue(strings.Split(os.Getenv("BOOTSTRAP"), ","), fmt.Sprintf("franz-%s-%d", name, os.Getpid()), 1, settings, producing...))
		})
	}
	start("implicit", nextPollAcceptsWhatWasPolled, nil)
	start("explicit", onlyReleasedRecordsComeAgain, nil)
	start("strict", strictLimitSplitsABatch, nil)
	start("renew", renewedLockOutlastsItsDuration, map[string]string{"share.record.lock.duration.ms": fmt.Sprint(shortLock.Milliseconds())})
	start("close", closingReleasesWhatIsHeld, nil)
	for name, codec := range codecs {
		start("delay-"+name, delayedRecordsComeWhenDue, nil, kgo.ProducerBatchCompression(codec), kgo.ManualFlushing())
	}
	start("bad-delay", badDelayIsRefused, nil)
	start("back-off", releasedRecordComesAfterGrowingPauses, map[string]string{"ottla.share.backoff.ms": "200,600"})
	start("held-key", heldKeyWaitsWhileOthersGoOn, map[string]string{"ottla.share.order": "key", "ottla.share.backoff.ms": "300"})
	start("many-keys", busyWorkersKeepTheOrderOfKeys, map[string]string{"ottla.share.order": "key"})
	running.Wait()
}

const shortLock = 4 * time.Second

// A worker of the queue, after so many records were sent. Every acknowledgement of its must succeed.
func (q *queue) workerAfter(records int, options ...kgo.Opt) *kgo.Client {
	q.send(0, records)
	q.flush()
	return q.worker(append(options, kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
		if !results.Ok() {
			fail("an acknowledgement in %s: %v", q.group, results.Error())
		}
	}))...)
}

// Polls until so many records have come, and compares them as `number#delivery count`. Each poll accepts what the last one left.
func (q *queue) expect(worker *kgo.Client, verdict func(*kgo.Record), expected ...string) {
	limited, cancel := context.WithTimeout(background, patience)
	defer cancel()
	var found []string
	for len(found) < len(expected) {
		fetches := worker.PollFetches(limited)
		if err := fetches.Err(); err != nil {
			fail("%s: expected %v, found %v and then: %v", q.group, expected, found, err)
		}
		fetches.EachRecord(func(record *kgo.Record) {
			found = append(found, fmt.Sprintf("%d#%d", numberOf(record), record.DeliveryCount()))
			verdict(record)
		})
	}
	if slices.Sort(found); !slices.Equal(found, slices.Sorted(slices.Values(expected))) {
		fail("%s: expected %v, found %v", q.group, expected, found)
	}
}

func hold(*kgo.Record)          {}
func accept(record *kgo.Record) { record.Ack(kgo.AckAccept) }

func (q *queue) finish(worker *kgo.Client) {
	check(worker.FlushAcks(background))
	until(q.group+" to have no lag", q.isDone)
	worker.Close()
}

func nextPollAcceptsWhatWasPolled(q *queue) {
	worker := q.workerAfter(2)
	q.expect(worker, hold, "0#1", "1#1")
	q.send(2, 3)
	q.expect(worker, accept, "2#1")
	q.finish(worker)
}

func onlyReleasedRecordsComeAgain(q *queue) {
	worker := q.workerAfter(3)
	q.expect(worker, func(record *kgo.Record) {
		verdicts := []kgo.AckStatus{kgo.AckAccept, kgo.AckRelease, kgo.AckReject}
		record.Ack(verdicts[(numberOf(record)+int(record.DeliveryCount())-1)%3])
	}, "0#1", "1#1", "1#2", "2#1")
	q.finish(worker)
}

func strictLimitSplitsABatch(q *queue) {
	worker := q.workerAfter(4, kgo.ShareMaxRecords(2), kgo.ShareMaxRecordsStrict())
	q.expect(worker, accept, "0#1", "1#1")
	q.expect(worker, accept, "2#1", "3#1")
	q.finish(worker)
}

func renewedLockOutlastsItsDuration(q *queue) {
	worker := q.workerAfter(1)
	q.expect(worker, func(record *kgo.Record) {
		for start := time.Now(); time.Since(start) < shortLock+time.Second; time.Sleep(250 * time.Millisecond) {
			record.Ack(kgo.AckRenew)
			check(worker.FlushAcks(background))
		}
		accept(record)
	}, "0#1")
	q.finish(worker)
}

func closingReleasesWhatIsHeld(q *queue) {
	first := q.workerAfter(1, kgo.ShareMaxRecordsStrict())
	q.expect(first, hold, "0#1")
	first.Close()
	next := q.workerAfter(0)
	q.expect(next, accept, "0#2")
	q.finish(next)
}
