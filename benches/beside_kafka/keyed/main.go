// Keyed records of 1 KiB through franz-go, which puts all partitions of a broker into one request, as Java does.
//
// It runs until its input ends. It answers each line with the figures since the line before: records acknowledged,
// records read, and the milliseconds from a record's due time to its reader at p50, p99 and p99.9.
package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	brokers   = flag.String("brokers", "", "the bootstrap servers")
	topic     = flag.String("topic", "", "a topic that exists")
	rate      = flag.Int("rate", 0, "records a second of all producers; 0 for no limit")
	producers = flag.Int("producers", 1, "they take turns")
	groups    = flag.Int("groups", 1, "each has one member")
	start     = time.Now()
)

type tally struct {
	acknowledged atomic.Int64
	lock         sync.Mutex
	delays       []time.Duration
}

func connect(options ...kgo.Opt) *kgo.Client {
	common := []kgo.Opt{kgo.SeedBrokers(strings.Split(*brokers, ",")...), kgo.MetadataMinAge(200 * time.Millisecond)}
	client, err := kgo.NewClient(append(common, options...)...)
	if err != nil {
		log.Fatal(err)
	}
	return client
}

func (t *tally) produce() {
	clients := make([]*kgo.Client, *producers)
	for i := range clients {
		// A broker that is still deleting the topic before learns of this one late.
		clients[i] = connect(kgo.DefaultProduceTopic(*topic), kgo.ProducerLinger(5*time.Millisecond),
			kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.UnknownTopicRetries(-1))
	}
	count := func(_ *kgo.Record, err error) {
		if err != nil {
			log.Fatal("a record failed: ", err)
		}
		t.acknowledged.Add(1)
	}
	value, first := make([]byte, 1024), time.Since(start)
	for i := 0; ; i++ {
		due := time.Since(start)
		if *rate > 0 {
			due = first + time.Duration(i)*time.Second/time.Duration(*rate)
			time.Sleep(time.Until(start.Add(due)))
		}
		record := &kgo.Record{Key: binary.BigEndian.AppendUint64(nil, uint64(due)), Value: value}
		clients[i%len(clients)].Produce(context.Background(), record, count)
	}
}

func (t *tally) consume(group int) {
	client := connect(kgo.ConsumeTopics(*topic), kgo.ConsumerGroup(fmt.Sprint(*topic, "-", group)))
	for {
		records := client.PollFetches(context.Background()).Records()
		now := time.Since(start)
		t.lock.Lock()
		for _, record := range records {
			t.delays = append(t.delays, now-time.Duration(binary.BigEndian.Uint64(record.Key)))
		}
		t.lock.Unlock()
	}
}

func (t *tally) report() {
	t.lock.Lock()
	delays := t.delays
	t.delays = nil
	t.lock.Unlock()
	fmt.Print(t.acknowledged.Swap(0), " ", len(delays))
	slices.Sort(delays)
	for _, permille := range []int{500, 990, 999} {
		if len(delays) == 0 {
			fmt.Print(" NaN")
		} else {
			fmt.Print(" ", delays[len(delays)*permille/1000].Seconds()*1e3)
		}
	}
	fmt.Println()
}

func main() {
	flag.Parse()
	var t tally
	go t.produce()
	for group := range *groups {
		go t.consume(group)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		t.report()
	}
}
