// franz-go's client and its serializer with the schema registry that every node has.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

type item struct {
	Name string `json:"name"`
}

type order struct {
	Item item   `json:"item"`
	Note string `json:"note"`
}

const itemSchema = `{"type": "object", "properties": {"name": {"type": "string"}}}`

// An order whose note has a type, and whose item stands in a schema of its own.
func orderSchema(noteType string) sr.Schema {
	return sr.Schema{
		Type:       sr.TypeJSON,
		Schema:     fmt.Sprintf(`{"type": "object", "properties": {"item": {"$ref": "item.json"}, "note": {"type": %s}}}`, noteType),
		References: []sr.SchemaReference{{Name: "item.json", Subject: "go/item", Version: 1}},
	}
}

func main() {
	log.SetFlags(0)
	ctx := context.Background()
	nodes := strings.Split(os.Getenv("CONSOLES"), ",")
	first, second := client(nodes[0]), client(nodes[1])

	_, err := first.CreateSchema(ctx, "go/order", orderSchema(`"string"`))
	refused(err, 42201, "go/item")
	must(first.CreateSchema(ctx, "go/item", sr.Schema{Type: sr.TypeJSON, Schema: itemSchema}))
	old := must(first.CreateSchema(ctx, "go/order", orderSchema(`"string"`)))
	evolved := must(first.CreateSchema(ctx, "go/order", orderSchema(`["string", "null"]`)))
	check(old.Version == 1 && evolved.Version == 2, "versions", old.Version, evolved.Version)

	broken := orderSchema(`"integer"`)
	_, err = second.CreateSchema(ctx, "go/order", broken)
	refused(err, 40901, "note")
	answer := must(first.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), "go/order", -1, broken))
	check(!answer.Is && strings.Contains(strings.Join(answer.Messages, " "), "note"), "reasons", answer)
	users := must(first.SchemaReferences(ctx, "go/item", 1))
	check(len(users) == 2, "schemas that refer to the item", users)

	roundTrip(ctx, second, evolved.ID)
}

// Reads an order as a program does that knows nothing but the registry's address.
func roundTrip(ctx context.Context, reader *sr.Client, id int) {
	var serde sr.Serde
	serde.Register(id, order{}, sr.EncodeFn(json.Marshal), sr.DecodeFn(json.Unmarshal))
	sent := order{item{"tea"}, "hot"}
	bytes := must(serde.Encode(sent))
	named, _, err := serde.DecodeID(bytes)
	check(err == nil && named == id, "id before the data", named, err)
	schema := must(reader.SchemaByID(ctx, named))
	check(schema.References[0].Subject == "go/item", "references", schema)
	var found order
	check(serde.Decode(bytes, &found) == nil && found == sent, "order", found)
}

func client(url string) *sr.Client {
	return must(sr.NewClient(sr.URLs(url)))
}

func must[T any](value T, err error) T {
	check(err == nil, "answer", err)
	return value
}

func check(holds bool, what string, found ...any) {
	if !holds {
		log.Output(2, fmt.Sprint("unexpected ", what, ": ", found))
		os.Exit(1)
	}
}

// Fails unless the registry has refused with that code, and named the place.
func refused(err error, code int, place string) {
	var refusal *sr.ResponseError
	check(errors.As(err, &refusal) && refusal.ErrorCode == code && strings.Contains(refusal.Message, place), "refusal", err)
}
