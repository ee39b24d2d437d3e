package main

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

// For the fetch that follows a lock's end, and for a busy machine.
const grace = 2 * time.Second

// What became of each record, by its number.
type ledger struct {
	sync.Mutex
	records []history
	deaths  []death
	outages []outage
}

type history struct {
	deliveries, confirmations []time.Time
	// A worker began to accept it. Without a confirmation, that may or may not have reached the broker.
	mayBeAccepted bool
}

type death struct {
	how  string
	at   time.Time
	last event
}

// From a broker's death until all replicas are in sync again.
type outage struct{ from, to time.Time }

func (l *ledger) note(told event) {
	l.Lock()
	defer l.Unlock()
	for _, number := range told.Numbers {
		record := &l.records[number]
		switch told.Kind {
		case delivered:
			record.deliveries = append(record.deliveries, told.At)
		case accepting:
			record.mayBeAccepted = true
		case confirmed:
			record.confirmations = append(record.confirmations, told.At)
		}
	}
}

// Prints the figures, and gives each broken promise with the records that show it.
func (l *ledger) judge() (broken []string) {
	l.Lock()
	defer l.Unlock()
	faults := map[string][]int{}
	l.judgeRecords(faults)
	l.judgeDeaths(faults)
	for _, fault := range slices.Sorted(maps.Keys(faults)) {
		first := faults[fault][0]
		broken = append(broken, fmt.Sprintf("%d records %s; the first is number %d: %+v", len(faults[fault]), fault, first, l.records[first]))
	}
	return broken
}

func (l *ledger) judgeRecords(faults map[string][]int) {
	sure, again := 0, 0
	for number, record := range l.records {
		fault := ""
		switch {
		case !record.mayBeAccepted:
			fault = "are lost: no worker accepted them"
		case len(record.confirmations) > 1:
			fault = "were accepted twice"
		case len(record.confirmations) == 1 && slices.ContainsFunc(record.deliveries, record.confirmations[0].Before):
			fault = "came again after their acceptance was confirmed"
		}
		if fault != "" {
			faults[fault] = append(faults[fault], number)
		}
		sure += min(len(record.confirmations), 1)
		if len(record.deliveries) > 1 {
			again++
		}
	}
	fmt.Printf("%d records: the acceptance of %d was confirmed, %d came more than once\n", len(l.records), sure, again)
}

func (l *ledger) judgeDeaths(faults map[string][]int) {
	waits := map[string][]time.Duration{}
	for _, dead := range l.deaths {
		if dead.last.Kind != delivered {
			continue
		}
		for _, number := range dead.last.Numbers {
			later := slices.DeleteFunc(slices.Clone(l.records[number].deliveries), func(at time.Time) bool { return !at.After(dead.last.At) })
			if len(later) == 0 {
				// Another worker may have had it before, and accepted it when this one had lost its lock. If none has, it is lost.
				continue
			}
			next := slices.MinFunc(later, time.Time.Compare)
			how, from := dead.how, dead.at
			for _, down := range l.outages {
				if down.to.After(dead.at) && down.from.Before(next) && down.from.Before(dead.at.Add(lockDuration+grace)) {
					how, from = dead.how+" while a broker was down", down.to
				}
			}
			waits[how] = append(waits[how], next.Sub(dead.at))
			if next.After(from.Add(lockDuration + grace)) {
				fault := "came again too late from a worker that was " + how
				faults[fault] = append(faults[fault], number)
			}
		}
	}
	for _, how := range slices.Sorted(maps.Keys(waits)) {
		slices.Sort(waits[how])
		all := waits[how]
		fmt.Printf("%d records of workers that were %s came again: half within %.2f s, all within %.2f s\n",
			len(all), how, all[len(all)/2].Seconds(), all[len(all)-1].Seconds())
	}
	if len(waits) == 0 {
		fail("no worker died while it held records, so the drill shows nothing: give it more records or seconds")
	}
}
