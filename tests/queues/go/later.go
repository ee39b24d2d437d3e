package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// One batch has a record for tomorrow, three that are due soon, the last of them first, and one without a delay.
func delayedRecordsComeWhenDue(q *queue) {
	// A due record must end the fetch's wait. In strict mode no fetch waits while the worker closes.
	const fetchWait = 40 * time.Second
	worker := q.workerAfter(1, kgo.ShareMaxRecordsStrict(), kgo.FetchMaxWait(fetchWait))
	q.expect(worker, accept, "0#1")
	next := 1
	// On a busy machine all may be due before the first fetch.
	until(q.group+" to deliver below an offset that it has delivered", func() error {
		dues, expected := map[int]time.Time{}, []string{}
		for _, delay := range []time.Duration{24 * time.Hour, 1200 * time.Millisecond, 800 * time.Millisecond, 800 * time.Millisecond, 0} {
			record, due := q.delayed(next, delay)
			if delay == 0 {
				record.Headers = nil
			}
			if delay < time.Hour {
				expected = append(expected, fmt.Sprintf("%d#1", next))
			}
			q.produce(record)
			dues[next] = due
			next++
		}
		q.flush()
		highest, objection := int64(0), errors.New("the offsets ascend")
		q.expect(worker, func(record *kgo.Record) {
			if late := time.Since(dues[numberOf(record)]); late < 0 || late > fetchWait/2 || record.Offset != int64(numberOf(record)) {
				fail("%s: record %d came at offset %d, %v after its time", q.group, numberOf(record), record.Offset, late)
			}
			if highest = max(highest, record.Offset); record.Offset < highest {
				objection = nil
			}
			accept(record)
		}, expected...)
		return objection
	})
	q.finish(worker)
}

// franz-go hands on only the code, without the broker's sentence.
func badDelayIsRefused(q *queue) {
	record := q.record(7)
	record.Headers = []kgo.RecordHeader{{Key: "ottla.delay.ms", Value: []byte("soon")}}
	if err := q.client.ProduceSync(background, record).FirstErr(); !errors.Is(err, kerr.InvalidRecord) {
		fail("%s: an unreadable delay was answered with %v", q.group, err)
	}
	worker := q.workerAfter(1)
	q.expect(worker, accept, "0#1")
	q.finish(worker)
}

func releasedRecordComesAfterGrowingPauses(q *queue) {
	worker := q.workerAfter(1, kgo.ShareMaxRecordsStrict())
	var dueMs int64
	for index, pauseMs := range []int64{200, 600, 600, 0} {
		q.expect(worker, func(record *kgo.Record) {
			nowMs := time.Now().UnixMilli()
			if nowMs < dueMs {
				fail("%s: delivery %d came %d ms early", q.group, index+1, dueMs-nowMs)
			}
			if dueMs = nowMs + pauseMs; pauseMs > 0 {
				record.Ack(kgo.AckRelease)
			} else {
				accept(record)
			}
		}, fmt.Sprintf("0#%d", index+1))
	}
	q.finish(worker)
}

// The even numbers have one key, and the odd ones another.
func heldKeyWaitsWhileOthersGoOn(q *queue) {
	q.sendKeyed(0, 1, 2)
	first := q.workerAfter(0, kgo.ShareMaxRecordsStrict())
	var held *kgo.Record
	q.expect(first, func(record *kgo.Record) { held = record }, "0#1")
	q.sendKeyed(1, 5, 2)
	second := q.workerAfter(0, kgo.ShareMaxRecordsStrict())
	q.expect(second, accept, "1#1")
	q.expect(second, accept, "3#1")
	held.Ack(kgo.AckRelease)
	check(first.FlushAcks(background))
	for _, delivery := range []string{"0#2", "2#1", "4#1"} {
		q.expect(second, accept, delivery)
	}
	first.Close()
	q.finish(second)
}

func busyWorkersKeepTheOrderOfKeys(q *queue) {
	const records, keys = 300, 30
	q.sendKeyed(0, records, keys)
	q.flush()
	if took := q.workOnKeys(records, keys, 3, patience, kgo.ShareMaxRecords(4), kgo.ShareMaxRecordsStrict()); took.records != records || took.overtaking > 0 {
		fail("%s: %d of %d records came, %d of them before the one before was done", q.group, took.records, records, took.overtaking)
	}
	until(q.group+" to have no lag", q.isDone)
}
