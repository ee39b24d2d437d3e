package main

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	jobKeys       = 1000
	jobPartitions = 6
	// No partition may pause for longer, and no worker may go without a job for so long.
	longestPause = 2 * time.Second
	longestDelay = 3 * time.Second
)

// Keys take turns, and every seventh job has a delay. It then goes to the end of its key's queue, so only the others have an order.
func isDelayed(number int) bool { return number%7 == 0 }

func partitionOf(number int) int32 { return int32(number % jobKeys % jobPartitions) }

type job struct {
	due, delivered, confirmed time.Time
	// A worker began to accept it. Without a confirmation, that may or may not have reached the broker.
	mayBeAccepted bool
}

// What became of each job, by its number.
type jobs struct {
	sync.Mutex
	all             []job
	accepted, again int
	faults          map[string][]int
	// The times from the beginning of a fetch until its jobs were accepted.
	rounds []time.Duration
	// When each fetch began that has waited in vain.
	inVain []time.Time
}

func (j *jobs) send(q *queue, first, end int) {
	for number := first; number < end; number++ {
		record, due := q.record(number), time.Now()
		if isDelayed(number) {
			record, due = q.delayed(number, time.Duration(number)*time.Millisecond%longestDelay)
		}
		record.Key, record.Partition = fmt.Appendf(nil, "key-%d", number%jobKeys), partitionOf(number)
		record.Value = fmt.Appendf(nil, "%-*d", recordBytes, number)
		j.Lock()
		j.all[number].due = due
		j.Unlock()
		q.produce(record)
	}
}

// The next job of the same key without a delay, earlier or later.
func (j *jobs) neighbour(number, step int) *job {
	for number += step; number >= 0 && number < len(j.all); number += step {
		if !isDelayed(number) {
			return &j.all[number]
		}
	}
	return nil
}

// The jobs of one fetch are in flight together, so none of them is accepted before all are checked.
func (j *jobs) deliver(numbers []int, fetchBegan time.Time) {
	j.Lock()
	defer j.Unlock()
	now := time.Now()
	isBeforeFetch := func(at time.Time) bool { return !at.IsZero() && at.Before(fetchBegan) }
	for _, number := range numbers {
		one, before, after := &j.all[number], j.neighbour(number, -jobKeys), j.neighbour(number, jobKeys)
		fault := ""
		switch {
		case now.Before(one.due):
			fault = "came early"
		case isBeforeFetch(one.confirmed):
			fault = "came again after their acceptance was confirmed"
		case !isDelayed(number) && before != nil && !before.mayBeAccepted:
			fault = "overtook another of their key"
		case !isDelayed(number) && after != nil && isBeforeFetch(after.delivered):
			fault = "came again after the next of their key"
		}
		if fault != "" {
			j.faults[fault] = append(j.faults[fault], number)
		}
	}
	for _, number := range numbers {
		if one := &j.all[number]; one.mayBeAccepted {
			j.again++
		} else {
			one.delivered, one.mayBeAccepted = now, true
			j.accepted++
		}
	}
}

func (j *jobs) confirm(numbers []int, fetchBegan time.Time) {
	j.Lock()
	defer j.Unlock()
	j.rounds = append(j.rounds, time.Since(fetchBegan))
	for _, number := range numbers {
		if !j.all[number].confirmed.IsZero() {
			j.faults["were accepted twice"] = append(j.faults["were accepted twice"], number)
		}
		j.all[number].confirmed = time.Now()
	}
}

func (j *jobs) findNothing(fetchBegan time.Time) {
	j.Lock()
	defer j.Unlock()
	j.inVain = append(j.inVain, fetchBegan)
}

// The number of fetches that waited in vain although some job was due all the time.
func (j *jobs) idleBesideJobs() (count int) {
	for _, began := range j.inVain {
		if slices.ContainsFunc(j.all, func(one job) bool { return one.due.Before(began) && one.delivered.After(began.Add(longestPause)) }) {
			count++
		}
	}
	return count
}

func (j *jobs) haveAllCome() error {
	j.Lock()
	defer j.Unlock()
	if j.accepted < len(j.all) {
		return fmt.Errorf("%d of %d jobs have come", j.accepted, len(j.all))
	}
	return nil
}

// The longest time in which a partition gave no new job although one was due.
func (j *jobs) longestPause() (longest time.Duration) {
	byTime := make([][]job, jobPartitions)
	for number, one := range j.all {
		byTime[partitionOf(number)] = append(byTime[partitionOf(number)], one)
	}
	for _, all := range byTime {
		slices.SortFunc(all, func(a, b job) int { return a.delivered.Compare(b.delivered) })
		firstDue := all[len(all)-1].due
		for at := len(all) - 1; at > 0; at-- {
			if all[at].due.Before(firstDue) {
				firstDue = all[at].due
			}
			longest = max(longest, min(all[at].delivered.Sub(all[at-1].delivered), all[at].delivered.Sub(firstDue)))
		}
	}
	return longest
}

// From the first delivery to the one at that share of all.
func (j *jobs) perSecond(share float64) float64 {
	var times []time.Time
	for _, one := range j.all {
		times = append(times, one.delivered)
	}
	slices.SortFunc(times, time.Time.Compare)
	count := int(share * float64(len(times)))
	return float64(count) / times[count].Sub(times[0]).Seconds()
}

// The times from when each job was due until it came.
func (j *jobs) waits() (waits []time.Duration) {
	for _, one := range j.all {
		waits = append(waits, one.delivered.Sub(one.due))
	}
	return waits
}

func p99Milliseconds(times []time.Duration) float64 {
	return slices.Sorted(slices.Values(times))[len(times)*99/100].Seconds() * 1000
}
