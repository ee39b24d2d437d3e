// Confluent's JavaScript client and its serializers with the schema registry that every node has.
const assert = require('node:assert/strict');
const { create, createFileRegistry, createMutableRegistry } = require('@bufbuild/protobuf');
const { FileDescriptorProtoSchema } = require('@bufbuild/protobuf/wkt');
const registry = require('@confluentinc/schemaregistry');

// What is registered at one node is read at another at once.
const [first, second] = process.env.CONSOLES.split(',').map((url) => new registry.SchemaRegistryClient({ baseURLs: [url] }));

const avro = (name, fields, references) =>
  ({ schemaType: 'AVRO', schema: JSON.stringify({ type: 'record', name, fields }), references });
const json = (type) =>
  ({ schemaType: 'JSON', schema: JSON.stringify({ type: 'object', properties: { id: { type } } }) });

async function roundTrip(topic, Serializer, Deserializer, value) {
  const serializer = new Serializer(first, registry.SerdeType.VALUE, { useLatestVersion: true, autoRegisterSchemas: false });
  const bytes = await serializer.serialize(topic, value);
  return new Deserializer(second, registry.SerdeType.VALUE, {}).deserialize(topic, bytes);
}

async function evolveAndBreak() {
  const id = { name: 'id', type: 'int' };
  await first.register('js-evolved', avro('Order', [id]));
  await first.register('js-evolved', avro('Order', [id, { name: 'note', type: 'string', default: '' }]));
  assert.equal((await second.getSchemaMetadata('js-evolved', 2)).version, 2);
  const broken = avro('Order', [id, { name: 'price', type: 'int' }]);
  assert.equal(await first.testSubjectCompatibility('js-evolved', broken), false);
  await assert.rejects(second.register('js-evolved', broken), { errorCode: 40901, message: /`price`/ });
  assert.deepEqual(await first.getAllVersions('js-evolved'), [1, 2]);
}

async function avroWithReferences() {
  await first.register('js-item', avro('Item', [{ name: 'name', type: 'string' }]));
  const order = [{ name: 'item', type: 'Item' }];
  await assert.rejects(first.register('js-avro-value', avro('Order', order)), { errorCode: 42201, message: /Item/ });
  await first.register('js-avro-value', avro('Order', order, [{ name: 'Item', subject: 'js-item', version: 1 }]));
  const value = { item: { name: 'tea' } };
  const found = await roundTrip('js-avro', registry.AvroSerializer, registry.AvroDeserializer, value);
  assert.equal(JSON.stringify(found), JSON.stringify(value));
}

async function jsonSchema() {
  await first.register('js-json-value', json('integer'));
  const found = await roundTrip('js-json', registry.JsonSerializer, registry.JsonDeserializer, { id: 7 });
  assert.deepEqual(found, { id: 7 });
  await assert.rejects(second.register('js-json-value', json('string')), { errorCode: 40901, message: /id/ });
}

async function protobuf() {
  const field = { name: 'id', jsonName: 'id', number: 1, type: 5, label: 1 };
  const file = create(FileDescriptorProtoSchema,
    { name: 'js.proto', package: 'js', syntax: 'proto3', messageType: [{ name: 'Order', field: [field] }] });
  const order = createFileRegistry(file, () => undefined).getMessage('js.Order');
  const serializer = new registry.ProtobufSerializer(first, registry.SerdeType.VALUE, { autoRegisterSchemas: true });
  serializer.registry = createMutableRegistry(order);
  const bytes = await serializer.serialize('js-protobuf', create(order, { id: 7 }));
  const deserializer = new registry.ProtobufDeserializer(second, registry.SerdeType.VALUE, {});
  assert.equal((await deserializer.deserialize('js-protobuf', bytes)).id, 7);
}

(async () => {
  await evolveAndBreak();
  await avroWithReferences();
  await jsonSchema();
  await protobuf();
})();
