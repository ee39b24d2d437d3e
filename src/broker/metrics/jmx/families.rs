//! Every metric with a name of Kafka's, as `docs/metrics.md` lists them.

use crate::broker::metrics::families::{Family, Kind, families};

families! {
    ACTIVE_CONTROLLERS Gauge "kafka_controller_kafkacontroller_activecontrollercount" [] "1 on the active controller, 0 on the others.";
    ACTIVE_BROKERS Gauge "kafka_controller_kafkacontroller_activebrokercount" [] "Brokers that are not fenced, as this controller knows them.";
    FENCED_BROKERS Gauge "kafka_controller_kafkacontroller_fencedbrokercount" [] "Brokers that are fenced.";
    TOPICS Gauge "kafka_controller_kafkacontroller_globaltopiccount" [] "Topics of the cluster.";
    PARTITIONS Gauge "kafka_controller_kafkacontroller_globalpartitioncount" [] "Partitions of the cluster.";
    OFFLINE_PARTITIONS Gauge "kafka_controller_kafkacontroller_offlinepartitionscount" [] "Partitions without a leader.";
    IMBALANCE Gauge "kafka_controller_kafkacontroller_preferredreplicaimbalancecount" [] "Partitions that their preferred replica does not lead.";
    UNCLEAN_ELECTIONS Counter "kafka_controller_controllerstats_uncleanleaderelections_total" [] "Leaders that this controller elected although they may lack records.";
    RAFT_LEADER Gauge "kafka_server_raftmetrics_current_leader" [] "The id of the active controller; -1 if none is known.";
    RAFT_EPOCH Gauge "kafka_server_raftmetrics_current_epoch" [] "The term of the metadata quorum.";
    RAFT_HIGH_WATERMARK Gauge "kafka_server_raftmetrics_high_watermark" [] "One past the last committed entry of the metadata log.";
    BROKER_STATE Gauge "kafka_server_kafkaserver_brokerstate" [] "1 while the broker starts, 2 while it is fenced, 3 while it runs, 6 while it stops.";
    DISK_READ Gauge "kafka_server_kafkaserver_linux_disk_read_bytes" [] "Bytes that the process has read from disks.";
    DISK_WRITTEN Gauge "kafka_server_kafkaserver_linux_disk_write_bytes" [] "Bytes that the process has written to disks.";
    REPLICAS Gauge "kafka_server_replicamanager_partitioncount" [] "Replicas on this broker.";
    LEADERS Gauge "kafka_server_replicamanager_leadercount" [] "Partitions led here.";
    UNDER_REPLICATED Gauge "kafka_server_replicamanager_underreplicatedpartitions" [] "Partitions led here with fewer replicas in sync than assigned.";
    UNDER_MIN_ISR Gauge "kafka_server_replicamanager_underminisrpartitioncount" [] "Partitions led here with fewer replicas in sync than min.insync.replicas.";
    AT_MIN_ISR Gauge "kafka_server_replicamanager_atminisrpartitioncount" [] "Partitions led here with as many replicas in sync as min.insync.replicas.";
    ISR_SHRINKS Counter "kafka_server_replicamanager_isrshrinks_total" [] "Times that replicas left an ISR. The active controller counts all; in Kafka leaders count those that they propose.";
    ISR_EXPANDS Counter "kafka_server_replicamanager_isrexpands_total" [] "Times that replicas joined an ISR, counted likewise.";
    ASSIGNED Gauge "kafka_cluster_partition_replicascount" ["topic", "partition"] "Replicas of a partition led here, without those that a reassignment adds; 0 on followers, as the next four are.";
    IN_SYNC Gauge "kafka_cluster_partition_insyncreplicascount" ["topic", "partition"] "Its replicas in sync.";
    IS_UNDER_REPLICATED Gauge "kafka_cluster_partition_underreplicated" ["topic", "partition"] "1 if fewer are in sync than assigned.";
    IS_UNDER_MIN_ISR Gauge "kafka_cluster_partition_underminisr" ["topic", "partition"] "1 if fewer are in sync than min.insync.replicas.";
    IS_AT_MIN_ISR Gauge "kafka_cluster_partition_atminisr" ["topic", "partition"] "1 if as many are in sync as min.insync.replicas.";
    LOG_SIZE Gauge "kafka_log_log_size" ["topic", "partition"] "Bytes of this broker's log.";
    LOG_START Gauge "kafka_log_log_logstartoffset" ["topic", "partition"] "Its first offset.";
    LOG_END Gauge "kafka_log_log_logendoffset" ["topic", "partition"] "One past its last offset.";
    LOG_SEGMENTS Gauge "kafka_log_log_numlogsegments" ["topic", "partition"] "Its segments.";
    OFFLINE_DIRECTORIES Gauge "kafka_log_logmanager_offlinelogdirectorycount" [] "Data directories that have failed.";
    BYTES_IN Counter "kafka_server_brokertopicmetrics_bytesin_total" ["topic"] "Bytes from producers. The sample without a topic is the sum, in the next six too.";
    BYTES_OUT Counter "kafka_server_brokertopicmetrics_bytesout_total" ["topic"] "Bytes to consumers.";
    MESSAGES_IN Counter "kafka_server_brokertopicmetrics_messagesin_total" ["topic"] "Records from producers.";
    PRODUCES Counter "kafka_server_brokertopicmetrics_totalproducerequests_total" ["topic"] "Partitions in Produce requests.";
    FAILED_PRODUCES Counter "kafka_server_brokertopicmetrics_failedproducerequests_total" ["topic"] "Those that were refused, but not for another leader, their size or the disk.";
    FETCHES Counter "kafka_server_brokertopicmetrics_totalfetchrequests_total" ["topic"] "Partitions read for Fetch requests. Idle partitions of a fetch session are not read.";
    FAILED_FETCHES Counter "kafka_server_brokertopicmetrics_failedfetchrequests_total" ["topic"] "Those that failed, but not for another leader, their offset or the disk.";
    REPLICATION_IN Counter "kafka_server_brokertopicmetrics_replicationbytesin_total" [] "Bytes from leaders.";
    REPLICATION_OUT Counter "kafka_server_brokertopicmetrics_replicationbytesout_total" [] "Bytes to followers.";
    REQUESTS Counter "kafka_network_requestmetrics_requests_total" ["request"] "Requests of all versions. A Fetch also counts as FetchConsumer or FetchFollower.";
    ERRORS Counter "kafka_network_requestmetrics_errors_total" ["request", "error"] "Error codes in responses, other than NONE.";
    TOTAL_TIME Gauge "kafka_network_requestmetrics_totaltimems" ["request", "quantile"] "Milliseconds from a request's arrival until the socket has taken its response.";
    LOCAL_TIME Gauge "kafka_network_requestmetrics_localtimems" ["request", "quantile"] "Milliseconds in the phase handling. A Fetch reads in the next phase.";
    REMOTE_TIME Gauge "kafka_network_requestmetrics_remotetimems" ["request", "quantile"] "Milliseconds in the phase waiting.";
    SEND_TIME Gauge "kafka_network_requestmetrics_responsesendtimems" ["request", "quantile"] "Milliseconds in the phase sending.";
    DELAYED Gauge "kafka_server_delayedoperationpurgatory_numdelayedoperations" ["delayedOperation"] "Produce and Fetch requests that wait.";
    PURGATORY Gauge "kafka_server_delayedoperationpurgatory_purgatorysize" ["delayedOperation"] "The same. Kafka counts a request here once for each partition.";
    NETWORK_IDLE Gauge "kafka_network_socketserver_networkprocessoravgidle_percent" [] "The share of time, from 0 to 1, in which the threads for requests were idle.";
    HANDLERS_IDLE Gauge "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent" [] "The same: one pool of threads does the work of Kafka's two.";
    CONNECTIONS Gauge "kafka_server_socket_server_metrics_connection_count" ["listener"] "Open connections.";
}
