import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.OutputStream;
import java.math.BigDecimal;
import java.net.URI;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.apache.avro.Conversions;
import org.apache.avro.Schema;
import org.apache.avro.SchemaBuilder;
import org.apache.avro.data.TimeConversions;
import org.apache.avro.generic.GenericData;
import org.apache.avro.generic.GenericRecord;
import org.apache.avro.util.TimePeriod;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.slf4j.LoggerFactory;

/**
 * Each logical type of Avro, in both directions between Java's objects and the JSON that people read and type. Confluent's
 * serializers are not on Maven Central, so this uses the conversions of Apache Avro that they are built on.
 */
public class LogicalTypesTest {
    private static final String TOPIC = "logical-types";
    private static final String MESSAGES = System.getenv("CONSOLES").split(",")[0] + "/api/v1/topics/" + TOPIC + "/messages";
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final String MONEY = "{'type': 'bytes', 'logicalType': 'decimal', 'precision': 12, 'scale': 2}";
    private static final String ID = "123e4567-e89b-12d3-a456-426614174000", LAST_ID = "ffffffff-ffff-ffff-ffff-ffffffffffff";

    /** Two values, as programs have them and as people read them. */
    private record Field(String name, String type, List<?> values, List<?> typed) {
        static Field of(String name, String type, Function<String, ?> parse, String... typed) {
            return new Field(name, type, Arrays.stream(typed).map(text -> text == null ? null : parse.apply(text)).toList(), Arrays.asList(typed));
        }

        static Field logical(String logicalType, String type, Function<String, ?> parse, String... typed) {
            return of(logicalType.replace('-', '_'), "{'type': '%s', 'logicalType': '%s'}".formatted(type, logicalType), parse, typed);
        }
    }

    private static final int ROWS = 2;
    private static final List<Field> FIELDS = List.of(
        Field.of("amount", MONEY, BigDecimal::new, "19.99", "-1.28"),
        Field.of("discount", "['null', " + MONEY + "]", BigDecimal::new, "1.28", null),
        Field.of("fixed_amount", "{'type': 'fixed', 'name': 'Amount', 'size': 16, 'logicalType': 'decimal', 'precision': 38, 'scale': 4}",
            BigDecimal::new, "-0.0001", "9".repeat(34) + ".9999"),
        Field.logical("big-decimal", "bytes", BigDecimal::new, "19.990", "-123456789012345678901234567890.5"),
        Field.logical("uuid", "string", UUID::fromString, ID, LAST_ID),
        Field.of("fixed_uuid", "{'type': 'fixed', 'name': 'Id', 'size': 16, 'logicalType': 'uuid'}", UUID::fromString, ID, LAST_ID),
        Field.logical("date", "int", LocalDate::parse, "2024-02-29", "1582-10-10"),
        Field.logical("time-millis", "int", LocalTime::parse, "23:59:59.999", "00:00:00"),
        Field.logical("time-micros", "long", LocalTime::parse, "23:59:59.999999", "00:00:00.000001"),
        Field.logical("timestamp-millis", "long", Instant::parse, "2027-01-31T08:30:00.123Z", "1969-12-31T23:59:59.999Z"),
        Field.logical("timestamp-micros", "long", Instant::parse, "2027-01-31T08:30:00.123456Z", "1969-12-31T23:59:59.999999Z"),
        Field.logical("timestamp-nanos", "long", Instant::parse, "2027-01-31T08:30:00.123456789Z", "1969-12-31T23:59:59.999999999Z"),
        Field.logical("local-timestamp-millis", "long", LocalDateTime::parse, "2027-01-31T08:30:00.123", "1900-01-01T00:00:00"),
        Field.logical("local-timestamp-micros", "long", LocalDateTime::parse, "2027-01-31T08:30:00.123456", "1900-01-01T00:00:00"),
        Field.logical("local-timestamp-nanos", "long", LocalDateTime::parse, "2027-01-31T08:30:00.123456789", "1900-01-01T00:00:00"),
        new Field("duration", "{'type': 'fixed', 'name': 'Period', 'size': 12, 'logicalType': 'duration'}",
            List.of(TimePeriod.of(1, 2, 3), TimePeriod.of(0, 0, 4_294_967_295L)),
            List.of(Map.of("months", 1, "days", 2, "milliseconds", 3), Map.of("months", 0, "days", 0, "milliseconds", 4_294_967_295L))));

    public static void main(String[] args) throws Exception {
        ((Logger) LoggerFactory.getLogger(Logger.ROOT_LOGGER_NAME)).setLevel(Level.OFF);
        List.of(new Conversions.DecimalConversion(), new Conversions.BigDecimalConversion(), new Conversions.UUIDConversion(),
            new Conversions.DurationConversion(), new TimeConversions.DateConversion(),
            new TimeConversions.TimeMillisConversion(), new TimeConversions.TimeMicrosConversion(),
            new TimeConversions.TimestampMillisConversion(), new TimeConversions.TimestampMicrosConversion(),
            new TimeConversions.TimestampNanosConversion(), new TimeConversions.LocalTimestampMillisConversion(),
            new TimeConversions.LocalTimestampMicrosConversion(), new TimeConversions.LocalTimestampNanosConversion())
            .forEach(GenericData.get()::addLogicalTypeConversion);
        Brokers.create(TOPIC);
        serialize();

        List<String> printed = ottla("", "console-consumer", "--partition", "0", "--offset", "earliest", "--max-messages", "" + ROWS,
            "--json-encoding", "readable").lines().toList();
        JsonNode page = AvroRecords.ask(HttpRequest.newBuilder(URI.create(MESSAGES + "?from=start"))).get("messages");
        for (int row = 0; row < ROWS; row++) {
            JsonNode decoded = page.get(row).at("/value/decoded");
            expectTyped(printed.get(row), row, "console-consumer");
            expectTyped(decoded.get("readable").asText(), row, "decoded.readable");
            ottla("console-producer " + row + "\t" + typed(row) + "\n", "console-producer", "--value-schema", TOPIC + "-value",
                "--json-encoding", "readable", "--property", "parse.key=true");
            Object message = Map.of("key", Map.of("text", "encode " + row),
                "value", Map.of("encode", Map.of("json", typed(row), "schema_id", decoded.get("schema_id"))));
            AvroRecords.ask(HttpRequest.newBuilder(URI.create(MESSAGES)).headers("X-Ottla-Console", "1", "Content-Type", "application/json")
                .POST(BodyPublishers.ofString(JSON.writeValueAsString(message))));
        }
        deserialize();
    }

    /** Each key names the record's writer and its row. */
    private static void serialize() throws Exception {
        SchemaBuilder.FieldAssembler<Schema> fields = SchemaBuilder.record("Logical").fields();
        FIELDS.forEach(field -> fields.name(field.name()).type(new Schema.Parser().parse(field.type().replace('\'', '"'))).noDefault());
        Schema schema = fields.endRecord();
        try (var producer = new KafkaProducer<>(Map.of("bootstrap.servers", Brokers.ADDRESS), new StringSerializer(), new AvroRecords.Writer())) {
            for (int row = 0; row < ROWS; row++) {
                GenericRecord record = new GenericData.Record(schema);
                for (Field field : FIELDS)
                    record.put(field.name(), field.values().get(row));
                producer.send(new ProducerRecord<>(TOPIC, 0, "Avro " + row, record)).get();
            }
        }
    }

    private static void deserialize() throws Exception {
        try (var consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", Brokers.ADDRESS), new StringDeserializer(), new AvroRecords.Reader())) {
            consumer.assign(consumer.partitionsFor(TOPIC).stream().map(it -> new TopicPartition(TOPIC, it.partition())).toList());
            consumer.seekToBeginning(consumer.assignment());
            List<String> keys = new ArrayList<>();
            Brokers.until(() -> {
                for (var record : consumer.poll(Duration.ofMillis(100))) {
                    int row = Integer.parseInt(record.key().split(" ")[1]);
                    for (Field field : FIELDS)
                        Brokers.same(record.value().get(field.name()), field.values().get(row), field.name() + " of " + record.key());
                    keys.add(record.key());
                }
                return keys;
            }, read -> read.size() == 3 * ROWS, "the records of all three writers are read");
        }
    }

    private static String typed(int row) {
        var object = JSON.createObjectNode();
        FIELDS.forEach(field -> object.putPOJO(field.name(), field.typed().get(row)));
        return object.toString();
    }

    private static void expectTyped(String json, int row, String what) throws Exception {
        JsonNode found = JSON.readTree(json), expected = JSON.readTree(typed(row));
        FIELDS.forEach(field -> Brokers.same(found.get(field.name()), expected.get(field.name()), field.name() + " in " + what));
    }

    /** What a tool prints for this topic. That must fit into a pipe. */
    private static String ottla(String input, String... words) throws Exception {
        List<String> command = new ArrayList<>(List.of(System.getenv("OTTLA")));
        command.addAll(List.of(words));
        command.addAll(List.of("--bootstrap-server", Brokers.ADDRESS, "--topic", TOPIC));
        Process tool = new ProcessBuilder(command).start();
        try {
            try (OutputStream stdin = tool.getOutputStream()) {
                stdin.write(input.getBytes(StandardCharsets.UTF_8));
            }
            Brokers.check(tool.waitFor(45, TimeUnit.SECONDS), command + " has not ended");
            Brokers.same(tool.exitValue(), 0, command + " said " + tool.errorReader().readAllAsString());
            return tool.inputReader(StandardCharsets.UTF_8).readAllAsString();
        } finally {
            tool.destroyForcibly();
        }
    }
}
