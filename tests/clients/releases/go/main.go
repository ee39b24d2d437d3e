// kafka-go: create a topic, produce, consume in a group, commit, and the requests of a transaction.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"runtime/debug"
	"strings"
	"time"

	"github.com/segmentio/kafka-go"
)

func main() {
	log.SetFlags(0)
	info, _ := debug.ReadBuildInfo()
	version := ""
	for _, module := range info.Deps {
		if module.Path == "github.com/segmentio/kafka-go" {
			version = module.Version
		}
	}
	fmt.Println("kafka-go", version)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	name := fmt.Sprintf("with-kafka-go-%s-%d", version, os.Getpid())
	servers := strings.Split(os.Getenv("BOOTSTRAP"), ",")
	client := &kafka.Client{Addr: kafka.TCP(servers...)}

	created, err := client.CreateTopics(ctx, &kafka.CreateTopicsRequest{
		Topics: []kafka.TopicConfig{{Topic: name, NumPartitions: 1, ReplicationFactor: 1}},
	})
	check("create the topic", err)
	check("create the topic", created.Errors[name])

	writer := &kafka.Writer{Addr: client.Addr, Topic: name, RequiredAcks: kafka.RequireAll, BatchTimeout: time.Millisecond}
	check("produce", writer.WriteMessages(ctx, kafka.Message{Value: []byte("a")}, kafka.Message{Value: []byte("b")}))
	check("close the writer", writer.Close())

	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: servers, GroupID: name, Topic: name, StartOffset: kafka.FirstOffset, MaxWait: 100 * time.Millisecond,
	})
	for _, expected := range []string{"a", "b"} {
		message, err := reader.FetchMessage(ctx)
		check("consume", err)
		if string(message.Value) != expected {
			log.Fatalf("expected %s, found %s", expected, message.Value)
		}
		check("commit", reader.CommitMessages(ctx, message))
	}
	check("leave the group", reader.Close())
	committed, err := client.OffsetFetch(ctx, &kafka.OffsetFetchRequest{GroupID: name, Topics: map[string][]int{name: {0}}})
	check("ask for the committed offset", err)
	if offset := committed.Topics[name][0].CommittedOffset; offset != 2 {
		log.Fatalf("the committed offset is %d, not 2", offset)
	}

	// Old releases do not look for the coordinator by themselves.
	var coordinator net.Addr
	var producer *kafka.InitProducerIDResponse
	for {
		found, err := client.FindCoordinator(ctx, &kafka.FindCoordinatorRequest{Key: name, KeyType: kafka.CoordinatorKeyTypeTransaction})
		check("find the coordinator", err)
		if err = found.Error; err == nil {
			coordinator = kafka.TCP(fmt.Sprintf("%s:%d", found.Coordinator.Host, found.Coordinator.Port))
			producer, err = client.InitProducerID(ctx, &kafka.InitProducerIDRequest{
				Addr: coordinator, TransactionalID: name, TransactionTimeoutMs: 10_000,
			})
			check("begin a transaction", err)
			err = producer.Error
		}
		if err == nil {
			break
		}
		// The first transaction of a cluster waits until there is a coordinator.
		if known := kafka.Error(0); !errors.As(err, &known) || !known.Temporary() {
			check("begin a transaction", err)
		}
		time.Sleep(50 * time.Millisecond)
	}
	id, epoch := producer.Producer.ProducerID, producer.Producer.ProducerEpoch
	added, err := client.AddPartitionsToTxn(ctx, &kafka.AddPartitionsToTxnRequest{
		Addr: coordinator, TransactionalID: name, ProducerID: id, ProducerEpoch: epoch,
		Topics: map[string][]kafka.AddPartitionToTxn{name: {{Partition: 0}}},
	})
	check("add a partition", err)
	check("add a partition", added.Topics[name][0].Error)
	ended, err := client.EndTxn(ctx, &kafka.EndTxnRequest{
		Addr: coordinator, TransactionalID: name, ProducerID: id, ProducerEpoch: epoch, Committed: true,
	})
	check("end the transaction", err)
	check("end the transaction", ended.Error)
}

func check(what string, err error) {
	if err != nil {
		log.Fatalf("cannot %s: %v", what, err)
	}
}
