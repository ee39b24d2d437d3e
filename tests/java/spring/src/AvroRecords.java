import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.ByteArrayOutputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.ByteBuffer;
import java.util.Map;
import org.apache.avro.Schema;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.generic.GenericRecord;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.EncoderFactory;
import org.apache.kafka.common.errors.SerializationException;
import org.apache.kafka.common.serialization.Deserializer;
import org.apache.kafka.common.serialization.Serializer;

/** Avro records as serializers of schema registries write them: a zero, the id of the schema, and the data. */
public final class AvroRecords {
    private static final String[] REGISTRY = System.getenv("CONSOLES").split(",");
    private static final HttpClient HTTP = HttpClient.newHttpClient();
    private static final ObjectMapper JSON = new ObjectMapper();

    private AvroRecords() {}

    /** Registers each record's schema for its topic. */
    public static final class Writer implements Serializer<GenericRecord> {
        @Override
        public byte[] serialize(String topic, GenericRecord record) {
            ByteArrayOutputStream bytes = new ByteArrayOutputStream();
            try (DataOutputStream out = new DataOutputStream(bytes)) {
                String body = JSON.writeValueAsString(Map.of("schema", record.getSchema().toString()));
                out.write(0);
                out.writeInt(ask(HttpRequest.newBuilder(URI.create(REGISTRY[0] + "/subjects/" + topic + "-value/versions"))
                    .header("Content-Type", "application/vnd.schemaregistry.v1+json").POST(BodyPublishers.ofString(body))).get("id").asInt());
                new GenericDatumWriter<GenericRecord>(record.getSchema()).write(record, EncoderFactory.get().directBinaryEncoder(out, null));
            } catch (IOException failure) {
                throw new SerializationException(failure);
            }
            return bytes.toByteArray();
        }
    }

    /** Asks another node than the writer. */
    public static final class Reader implements Deserializer<GenericRecord> {
        @Override
        public GenericRecord deserialize(String topic, byte[] value) {
            int id = ByteBuffer.wrap(value).getInt(1);
            try {
                String schema = ask(HttpRequest.newBuilder(URI.create(REGISTRY[1] + "/schemas/ids/" + id))).get("schema").asText();
                return new GenericDatumReader<GenericRecord>(new Schema.Parser().parse(schema))
                    .read(null, DecoderFactory.get().binaryDecoder(value, 5, value.length - 5, null));
            } catch (IOException failure) {
                throw new SerializationException(failure);
            }
        }
    }

    static JsonNode ask(HttpRequest.Builder request) throws IOException {
        try {
            HttpResponse<String> answer = HTTP.send(request.build(), BodyHandlers.ofString());
            if (answer.statusCode() != 200)
                throw new SerializationException(answer.uri() + " answers " + answer.statusCode() + ": " + answer.body());
            return JSON.readTree(answer.body());
        } catch (InterruptedException interrupted) {
            throw new SerializationException(interrupted);
        }
    }
}
