// Share groups with franz-go.
//
//	modes    its share consumer in each mode, against the brokers in BOOTSTRAP (modes.go; later.go has delays, back-off and key order)
//	drill    workers and brokers die while records pass (drill.go); ledger.go judges what the workers tell
//	worker   one of the drill's workers (worker.go)
//	http     workers over HTTP behind HAProxy (balanced.go, balancer.go); jobs.go judges what they get
//	bench    records a second, on Ottla and on Kafka (bench.go)
//	delays   what sleepers cost (delays.go), how late they come (lateness.go), and the speed with an order of keys (keys.go)
//
// cluster.go starts brokers, and queue.go fills and watches a topic with its group.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

const patience = 90 * time.Second

var background = context.Background()

func main() {
	commands := map[string]func([]string){"modes": modes, "drill": drill, "worker": worker, "bench": bench, "delays": delays, "http": balanced}
	if len(os.Args) < 2 || commands[os.Args[1]] == nil {
		fail("say modes, drill, http, bench or delays")
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() { fail("%v", <-signals) }()
	commands[os.Args[1]](os.Args[2:])
	killChildren()
}

// Ends the program, and all that it has started. The brokers' folders stay.
func fail(format string, arguments ...any) {
	fmt.Fprintf(os.Stderr, "FAILED: "+format+"\n", arguments...)
	killChildren()
	os.Exit(1)
}

func check(err error) {
	if err != nil {
		fail("%v", err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// Asks until there is no objection.
func until(what string, objection func() error) {
	for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		err := objection()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			fail("waited %v for %s: %v", patience, what, err)
		}
	}
}
