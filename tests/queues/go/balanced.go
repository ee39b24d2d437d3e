package main

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

type jobWorker interface {
	// Not ok after an error.
	take() (numbers []int, ok bool)
	accept() (confirmed []int)
	close()
}

// One queue with an order of keys, and its workers.
type shift struct {
	*jobs
	cluster *cluster
	queue   *queue
	running sync.WaitGroup
	isOver  atomic.Bool
}

func balanced(arguments []string) {
	flags := flag.NewFlagSet("http", flag.ExitOnError)
	count := flags.Int("jobs", 100_000, "how many jobs pass in each run")
	workers := flags.Int("workers", 50, "how many workers there are")
	seconds := flags.Int("seconds", 90, "over how many seconds the jobs are sent while nodes are killed")
	onlyKills := flags.Bool("only-kills", false, "leaves out the runs on a backlog")
	check(flags.Parse(arguments))

	c := startCluster("ottla", "offsets.topic.num.partitions=3", "share.coordinator.state.topic.num.partitions=3")
	url := startBalancer(c)
	overHTTP := func(q *queue, most int) jobWorker { return newHTTPWorker(url, q, most) }
	if !*onlyKills {
		fmt.Printf("%-10s %12s %8s %26s\n", "workers", "jobs a fetch", "jobs/s", "p99 of fetch + accept, ms")
		for _, most := range []int{1, 10} {
			newShift(c, fmt.Sprint("http-", most), *count).workOffBacklog("HTTP", *workers, most, overHTTP)
			newShift(c, fmt.Sprint("native-", most), *count).workOffBacklog("franz-go", *workers, most, newNativeWorker)
		}
	}
	s := newShift(c, "kills", *count)
	s.start(*workers, 10, overHTTP)
	// Each node is a member.
	until("the nodes to join", func() error { return s.queue.hasMembers(3) })
	s.workThroughKills(time.Duration(*seconds) * time.Second)
	c.remove()
}

func newShift(c *cluster, name string, count int) *shift {
	q := newQueue(c.brokers, name, jobPartitions, map[string]string{"ottla.share.order": "key"})
	return &shift{jobs: &jobs{all: make([]job, count), faults: map[string][]int{}}, cluster: c, queue: q}
}

func (s *shift) start(count, most int, newWorker func(*queue, int) jobWorker) {
	for range count {
		worker := newWorker(s.queue, most)
		s.running.Go(func() {
			defer worker.close()
			for !s.isOver.Load() {
				began := time.Now()
				if numbers, ok := worker.take(); len(numbers) > 0 {
					s.deliver(numbers, began)
					s.confirm(worker.accept(), began)
				} else if ok {
					s.findNothing(began)
				}
			}
		})
	}
}

// Waits until every job has come and the group is done, and fails if a promise was broken.
func (s *shift) finish() {
	for before := -1; s.haveAllCome() != nil; {
		until("more jobs", func() error {
			s.Lock()
			defer s.Unlock()
			if s.accepted == before {
				return fmt.Errorf("only %d have come; the brokers are in %s", before, s.cluster.folder)
			}
			before = s.accepted
			return nil
		})
	}
	until("the group to be done", s.queue.isDone)
	s.isOver.Store(true)
	s.running.Wait()
	s.queue.client.Close()
	for fault, numbers := range s.faults {
		fail("%d jobs %s; the first is number %d. The brokers are in %s", len(numbers), fault, numbers[0], s.cluster.folder)
	}
}

func (s *shift) workOffBacklog(name string, workers, most int, newWorker func(*queue, int) jobWorker) {
	s.send(s.queue, 0, len(s.all))
	s.queue.flush()
	s.start(workers, most, newWorker)
	s.finish()
	// The last ones wait for their keys and delays.
	fmt.Printf("%-10s %12d %8.0f %26.1f\n", name, most, s.perSecond(0.9), p99Milliseconds(s.rounds))
}

// Each node is killed in turn, and started again, while the jobs are sent evenly.
func (s *shift) workThroughKills(span time.Duration) {
	var killing sync.WaitGroup
	start := time.Now()
	killing.Go(func() {
		for id := int32(1); id <= 3; id++ {
			time.Sleep(time.Until(start.Add(span * time.Duration(id) / 4)))
			if time.Since(start) >= span {
				fail("the jobs were over before node %d was killed: give the drill more seconds", id)
			}
			s.cluster.kill(id)
			time.Sleep(2 * longestPause)
			s.cluster.start(id)
			until("the node to answer", func() error { return s.queue.answers(id) })
			until("the replicas", s.queue.isWhole)
		}
	})
	for sent := 0; sent < len(s.all); time.Sleep(10 * time.Millisecond) {
		end := min(len(s.all), int(float64(len(s.all))*time.Since(start).Seconds()/span.Seconds()))
		s.send(s.queue, sent, end)
		sent = end
	}
	s.queue.flush()
	killing.Wait()
	s.finish()
	pause, waits, idle := s.longestPause(), s.waits(), s.idleBesideJobs()
	fmt.Printf("%d jobs while each node was killed: none lost, early or out of order; %d came again\n", len(s.all), s.again)
	fmt.Printf("from due to delivered: p99 %.0f ms, at most %.0f ms; a partition paused for at most %.0f ms; %d fetches passed over a job\n",
		p99Milliseconds(waits), slices.Max(waits).Seconds()*1000, pause.Seconds()*1000, idle)
	if pause > longestPause || idle > 0 {
		fail("a partition paused, or workers were idle; the brokers are in %s", s.cluster.folder)
	}
}

// franz-go's share consumer, for comparison.
type nativeWorker struct {
	client  *kgo.Client
	numbers []int
	failed  atomic.Bool
}

func newNativeWorker(q *queue, most int) jobWorker {
	w := &nativeWorker{}
	w.client = q.worker(kgo.ShareMaxRecords(int32(most)), kgo.ShareMaxRecordsStrict(), kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
		for _, result := range results {
			w.failed.CompareAndSwap(false, result.Err != nil)
		}
	}))
	return w
}

func (w *nativeWorker) take() ([]int, bool) {
	limited, cancel := context.WithTimeout(background, longestPause)
	defer cancel()
	w.numbers = nil
	for _, record := range w.client.PollFetches(limited).Records() {
		w.numbers = append(w.numbers, must(strconv.Atoi(strings.TrimSpace(string(record.Value)))))
	}
	return w.numbers, true
}

func (w *nativeWorker) accept() []int {
	w.client.MarkAcks(kgo.AckAccept)
	check(w.client.FlushAcks(background))
	if w.failed.Swap(false) {
		return nil
	}
	return w.numbers
}

func (w *nativeWorker) close() { w.client.Close() }
