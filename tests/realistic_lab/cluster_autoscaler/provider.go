package main

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	service       = "clusterautoscaler.cloudprovider.v1.externalgrpc.CloudProvider"
	unimplemented = "12"
)

var optional = []string{"NodeGroupGetOptions", "NodeGroupTemplateNodeInfo"}

// provider speaks gRPC with the standard library alone.
type provider struct {
	address string
	client  http.Client
}

func connect(file string) *provider {
	config := map[string]string{}
	for line := range strings.Lines(string(read(file))) {
		key, value, _ := strings.Cut(line, ": ")
		config[key] = strings.Trim(value, "\"\n")
	}
	certificate, err := tls.LoadX509KeyPair(config["cert"], config["key"])
	check(err)
	timeout, err := time.ParseDuration(config["grpc_timeout"])
	check(err)
	security := &tls.Config{RootCAs: trust(config["cacert"]), Certificates: []tls.Certificate{certificate}}
	transport := &http.Transport{TLSClientConfig: security, ForceAttemptHTTP2: true}
	return &provider{config["address"], http.Client{Timeout: timeout, Transport: transport}}
}

func (p *provider) call(method string, fields ...[]byte) message {
	body := slices.Concat(fields...)
	frame := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(body))), body...)
	request, err := http.NewRequest("POST", fmt.Sprintf("https://%s/%s/%s", p.address, service, method), bytes.NewReader(frame))
	check(err)
	request.Header = http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"}}
	response, err := p.client.Do(request)
	check(err)
	defer response.Body.Close()
	frame, err = io.ReadAll(response.Body)
	check(err)
	// A response without a message has its status among the headers.
	header := func(name string) string { return response.Header.Get(name) + response.Trailer.Get(name) }
	switch status := header("Grpc-Status"); {
	case status == "0":
		return frame[5:]
	case status == unimplemented && slices.Contains(optional, method):
		return nil
	default:
		panic(fmt.Errorf("%s: status %s: %s", method, status, header("Grpc-Message")))
	}
}

// message is encoded as protobuf, and has only varints and fields with a length.
type message []byte

// all returns the content of each field with this number.
func (m message) all(field uint64) (found []message) {
	for len(m) > 0 {
		key, start := binary.Uvarint(m)
		value, size := binary.Uvarint(m[start:])
		if key&7 == 2 {
			start, size = start+size, int(value)
		}
		if key>>3 == field {
			found = append(found, m[start:start+size])
		}
		m = m[start+size:]
	}
	return found
}

func (m message) one(field uint64) message { return slices.Concat(m.all(field)...) }

func (m message) text(field uint64) string { return string(m.one(field)) }

func (m message) number(field uint64) int {
	value, _ := binary.Uvarint(m.one(field))
	return int(value)
}

func text(field byte, value string) []byte {
	return append(binary.AppendUvarint([]byte{field<<3 | 2}, uint64(len(value))), value...)
}

func number(field byte, value uint64) []byte { return binary.AppendUvarint([]byte{field << 3}, value) }

func read(file string) []byte {
	content, err := os.ReadFile(file)
	check(err)
	return content
}

func trust(file string) *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(read(file))
	return pool
}
