package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

const balancerConfig = `defaults
  mode http
  timeout connect 1s
  timeout client 60s
  timeout server 60s
  option abortonclose
  option redispatch 1
listen queues
  bind fd@3
  balance roundrobin
  option httpchk GET /readyz
`

// HAProxy sends each request to the next node. Gives its URL.
func startBalancer(c *cluster) string {
	config := balancerConfig
	for id := int32(1); id <= 3; id++ {
		config += fmt.Sprintf("  server node%d %s check inter 500ms\n", id, strings.TrimPrefix(c.ask("url", id), "http://"))
	}
	file := filepath.Join(c.folder, "haproxy.cfg")
	check(os.WriteFile(file, []byte(config), 0o600))
	listener := must(net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}))
	balancer := exec.Command("haproxy", "-db", "-f", file)
	balancer.ExtraFiles = []*os.File{must(listener.File())}
	balancer.Stderr = must(os.Create(filepath.Join(c.folder, "haproxy.log")))
	spawn(balancer)
	return "http://" + listener.Addr().String()
}

// A worker with nothing but an HTTP client.
type httpWorker struct {
	client   *http.Client
	queue    string
	most     int
	receipts map[string]int
}

func newHTTPWorker(url string, q *queue, most int) *httpWorker {
	client := &http.Client{Transport: &http.Transport{}, Timeout: patience}
	return &httpWorker{client: client, queue: fmt.Sprintf("%s/queues/%s/%s", url, q.group, q.topic), most: most}
}

func (w *httpWorker) post(path string, body, answer any) (status int, err error) {
	response, err := w.client.Post(w.queue+path, "application/json", bytes.NewReader(must(json.Marshal(body))))
	if err != nil {
		return 0, err
	}
	defer func() { _ = response.Body.Close() }()
	return response.StatusCode, json.NewDecoder(response.Body).Decode(answer)
}

func (w *httpWorker) take() (numbers []int, ok bool) {
	var answer struct {
		Records []struct{ Receipt, Value string }
	}
	status, err := w.post(fmt.Sprintf("/fetch?max_records=%d&timeout=%d", w.most, longestPause.Milliseconds()), struct{}{}, &answer)
	if err != nil || status != http.StatusOK {
		time.Sleep(20 * time.Millisecond)
		return nil, false
	}
	w.receipts = map[string]int{}
	for _, record := range answer.Records {
		w.receipts[record.Receipt] = must(strconv.Atoi(strings.TrimSpace(record.Value)))
		numbers = append(numbers, w.receipts[record.Receipt])
	}
	return numbers, true
}

// Asks again while the outcome is unknown, as docs/http.md says.
func (w *httpWorker) accept() (confirmed []int) {
	for end := time.Now().Add(patience); len(w.receipts) > 0 && time.Now().Before(end); {
		var answer struct {
			Succeeded *int
			Failed    []struct {
				Receipt string
				Code    int `json:"error_code"`
			}
		}
		if _, err := w.post("/acknowledge", map[string]any{"receipts": slices.Collect(maps.Keys(w.receipts))}, &answer); err != nil || answer.Succeeded == nil {
			time.Sleep(20 * time.Millisecond)
			continue
		}
		unknown := map[string]int{}
		for _, failed := range answer.Failed {
			if failed.Code != 40904 {
				unknown[failed.Receipt] = w.receipts[failed.Receipt]
			}
			delete(w.receipts, failed.Receipt)
		}
		confirmed, w.receipts = slices.AppendSeq(confirmed, maps.Values(w.receipts)), unknown
	}
	return confirmed
}

func (w *httpWorker) close() { w.client.CloseIdleConnections() }
