package main

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const recordBytes = 100

var codecs = map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}

// A topic with three replicas, and the share group that works on it.
type queue struct {
	client       *kgo.Client
	brokers      []string
	topic, group string
	partitions   int32
}

func newQueue(brokers []string, name string, partitions int32, groupSettings map[string]string, producing ...kgo.Opt) *queue {
	// Batches as Java's producer makes them.
	client := must(kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(brokers...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchMaxBytes(16 << 10), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(250 * time.Millisecond),
		kgo.UnknownTopicRetries(-1)}, producing...)...))
	q := &queue{client: client, brokers: brokers, topic: name, partitions: partitions}
	q.useGroup(name, groupSettings)
	// After the settings: a broker that knows the topic knows them too.
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: partitions, ReplicationFactor: 3}}
	until("the topic "+name, func() error {
		answer, err := create.RequestWith(background, client)
		if err != nil || answer.Topics[0].ErrorCode == kerr.TopicAlreadyExists.Code {
			return err
		}
		return kerr.ErrorForCode(answer.Topics[0].ErrorCode)
	})
	until("the replicas of "+name, q.isWhole)
	return q
}

// The group begins at the earliest record.
func (q *queue) useGroup(group string, settings map[string]string) {
	q.group = group
	configs := []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: kmsg.StringPtr("earliest")}}
	for key, value := range settings {
		configs = append(configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}
	alter := kmsg.NewPtrIncrementalAlterConfigsRequest()
	alter.Resources = []kmsg.IncrementalAlterConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group, Configs: configs}}
	until("the settings of "+group, func() error {
		answer, err := alter.RequestWith(background, q.client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(answer.Resources[0].ErrorCode)
	})
}

func newWorker(brokers []string, topic, group string, options ...kgo.Opt) *kgo.Client {
	// A fetch waits as long as Java's does.
	return must(kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(brokers...), kgo.ShareGroup(group), kgo.ConsumeTopics(topic),
		kgo.FetchMaxWait(500 * time.Millisecond), kgo.MetadataMinAge(250 * time.Millisecond)}, options...)...))
}

func (q *queue) worker(options ...kgo.Opt) *kgo.Client {
	return newWorker(q.brokers, q.topic, q.group, options...)
}

// Its value begins with its number.
func (q *queue) record(number int) *kgo.Record {
	value := make([]byte, recordBytes)
	binary.BigEndian.PutUint64(value, uint64(number))
	return &kgo.Record{Topic: q.topic, Partition: int32(number) % q.partitions, Value: value}
}

// A record that is due after the delay, counted in whole milliseconds from now. The two headers take turns.
func (q *queue) delayed(number int, delay time.Duration) (record *kgo.Record, due time.Time) {
	record = q.record(number)
	record.Timestamp = time.UnixMilli(time.Now().UnixMilli())
	due = record.Timestamp.Add(delay.Truncate(time.Millisecond))
	record.Headers = []kgo.RecordHeader{{Key: "ottla.delay.ms", Value: strconv.AppendInt(nil, delay.Milliseconds(), 10)}}
	if number%2 == 1 {
		record.Headers[0] = kgo.RecordHeader{Key: "ottla.deliver.at", Value: strconv.AppendInt(nil, due.UnixMilli(), 10)}
	}
	return record, due
}

// Sends it in the background.
func (q *queue) produce(record *kgo.Record) {
	q.client.Produce(background, record, func(_ *kgo.Record, err error) { check(err) })
}

// Sends the records with these numbers in the background.
func (q *queue) send(first, end int) {
	for number := first; number < end; number++ {
		q.produce(q.record(number))
	}
}

// The same with so many keys, which take turns.
func (q *queue) sendKeyed(first, end, keys int) {
	for number := first; number < end; number++ {
		record := q.record(number)
		record.Key, record.Partition = fmt.Appendf(nil, "key-%d", number%keys), int32(number%keys)%q.partitions
		q.produce(record)
	}
}

func (q *queue) flush() {
	limited, cancel := context.WithTimeout(background, patience)
	defer cancel()
	check(q.client.Flush(limited))
}

func numberOf(record *kgo.Record) int {
	return int(binary.BigEndian.Uint64(record.Value))
}

// All topics, the internal ones too.
func (q *queue) topics() ([]kmsg.MetadataResponseTopic, error) {
	answer, err := kmsg.NewPtrMetadataRequest().RequestWith(background, q.client)
	if err != nil {
		return nil, err
	}
	return answer.Topics, nil
}

func (q *queue) described() (kmsg.MetadataResponseTopic, error) {
	topics, err := q.topics()
	for _, topic := range topics {
		if *topic.Topic == q.topic {
			return topic, nil
		}
	}
	return kmsg.MetadataResponseTopic{}, errors.Join(err, errors.New("the topic is not known"))
}

// No objection if every replica of the cluster is in sync.
func (q *queue) isWhole() error {
	topics, err := q.topics()
	for _, topic := range topics {
		for _, partition := range topic.Partitions {
			if partition.Leader < 0 || len(partition.ISR) < len(partition.Replicas) {
				return fmt.Errorf("%s-%d has the leader %d, and %v in sync", *topic.Topic, partition.Partition, partition.Leader, partition.ISR)
			}
		}
	}
	if err == nil {
		_, err = q.described()
	}
	return err
}

func (q *queue) leader(partition int32) (int32, error) {
	topic, err := q.described()
	for _, one := range topic.Partitions {
		if one.Partition == partition && one.Leader >= 0 {
			return one.Leader, nil
		}
	}
	return 0, errors.Join(err, errors.New("there is no leader"))
}

func (q *queue) groupCoordinator(int32) (int32, error) {
	return q.coordinator(0, q.group)
}

func (q *queue) shareCoordinator(partition int32) (int32, error) {
	topic, err := q.described()
	if err != nil {
		return 0, err
	}
	return q.coordinator(2, fmt.Sprintf("%s:%s:%d", q.group, base64.RawURLEncoding.EncodeToString(topic.TopicID[:]), partition))
}

func (q *queue) controller(int32) (int32, error) {
	describe := kmsg.NewPtrDescribeQuorumRequest()
	describe.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	answer, err := describe.RequestWith(background, q.client)
	if err != nil {
		return 0, err
	}
	if len(answer.Topics) != 1 || len(answer.Topics[0].Partitions) != 1 {
		return 0, fmt.Errorf("the quorum is %+v", answer)
	}
	return answer.Topics[0].Partitions[0].LeaderID, kerr.ErrorForCode(answer.Topics[0].Partitions[0].ErrorCode)
}

// Waits until one of the four above names a node for the first partition.
func nodeOf(role string, find func(partition int32) (int32, error)) (id int32) {
	until("the "+role, func() (err error) {
		id, err = find(0)
		return err
	})
	return id
}

func (q *queue) coordinator(kind int8, key string) (int32, error) {
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorType, find.CoordinatorKeys = kind, []string{key}
	answer, err := find.RequestWith(background, q.client)
	if err != nil {
		return 0, err
	}
	return answer.Coordinators[0].NodeID, kerr.ErrorForCode(answer.Coordinators[0].ErrorCode)
}

// No objection if the stored state says that the group is done with every record.
func (q *queue) isDone() error {
	topic := kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: q.topic}
	for partition := range q.partitions {
		topic.Partitions = append(topic.Partitions, partition)
	}
	describe := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	describe.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: q.group, Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{topic}}}
	answer, err := describe.RequestWith(background, q.client)
	if err != nil {
		return err
	}
	if len(answer.Groups) != 1 || len(answer.Groups[0].Topics) != 1 || len(answer.Groups[0].Topics[0].Partitions) != int(q.partitions) {
		return fmt.Errorf("the offsets are %+v", answer.Groups)
	}
	for _, partition := range answer.Groups[0].Topics[0].Partitions {
		if partition.ErrorCode != 0 || partition.Lag != 0 {
			return fmt.Errorf("a partition has %+v", partition)
		}
	}
	return nil
}

// No objection if the group has so many members, each knows its last assignment, and each partition is in one.
func (q *queue) hasMembers(count int) error {
	describe := kmsg.NewPtrShareGroupDescribeRequest()
	describe.GroupIDs = []string{q.group}
	answer, err := describe.RequestWith(background, q.client)
	if err != nil {
		return err
	}
	group, settled, assigned := answer.Groups[0], 0, map[int32]bool{}
	for _, member := range group.Members {
		for _, topic := range member.Assignment.TopicPartitions {
			if member.MemberEpoch == group.GroupEpoch {
				settled++
			}
			for _, partition := range topic.Partitions {
				assigned[partition] = true
			}
		}
	}
	if settled != count || len(assigned) != int(q.partitions) {
		return fmt.Errorf("%d of %d members are settled, on %d partitions (error %d)", settled, len(group.Members), len(assigned), group.ErrorCode)
	}
	return nil
}

func (q *queue) answers(broker int32) error {
	// The client forgets a broker that was fenced, and learns of it anew.
	if _, err := q.topics(); err != nil {
		return err
	}
	_, err := kmsg.NewPtrMetadataRequest().RequestWith(background, q.client.Broker(int(broker)))
	return err
}
