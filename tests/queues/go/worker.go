package main

import (
	"encoding/json"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// What a worker tells the drill, one line at a time and before it acts: a line survives the worker's death.
type event struct {
	Kind    eventKind
	At      time.Time
	Numbers []int
}

type eventKind int

const (
	delivered eventKind = iota
	accepting
	confirmed
)

// BROKERS QUEUE. Takes a hundred records, works on them for a moment, accepts them, and waits for the answer.
func worker(arguments []string) {
	var answers struct {
		sync.Mutex
		isAccepted map[int32]bool
	}
	client := newWorker(strings.Split(arguments[0], ","), arguments[1], arguments[1], kgo.ShareMaxRecords(100), kgo.ShareMaxRecordsStrict(),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			answers.Lock()
			defer answers.Unlock()
			for _, result := range results {
				soFar, isKnown := answers.isAccepted[result.Partition]
				if answers.isAccepted != nil {
					answers.isAccepted[result.Partition] = result.Err == nil && (soFar || !isKnown)
				}
			}
		}))
	out := json.NewEncoder(os.Stdout)
	tell := func(kind eventKind, at time.Time, records []*kgo.Record) {
		told := event{Kind: kind, At: at}
		for _, record := range records {
			told.Numbers = append(told.Numbers, numberOf(record))
		}
		check(out.Encode(told))
	}
	for {
		// Errors are what the drill is about; the client goes on by itself.
		records := client.PollFetches(background).Records()
		if len(records) == 0 {
			continue
		}
		// When the answer arrived, which may be before this poll.
		tell(delivered, records[0].AcquisitionDeadline().Add(-lockDuration), records)
		time.Sleep(rand.N(60 * time.Millisecond))
		tell(accepting, time.Now(), records)
		answers.Lock()
		answers.isAccepted = map[int32]bool{}
		answers.Unlock()
		client.MarkAcks(kgo.AckAccept)
		check(client.FlushAcks(background))
		var accepted []*kgo.Record
		answers.Lock()
		for _, record := range records {
			if answers.isAccepted[record.Partition] {
				accepted = append(accepted, record)
			}
		}
		answers.Unlock()
		tell(confirmed, time.Now(), accepted)
	}
}
