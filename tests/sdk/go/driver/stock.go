// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"os"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "novakms/novakmsv1"
)

// stock keeps one channel for good: each handshake takes the newest certificates.
type stock struct {
	stub   pb.KmsServiceClient
	client atomic.Pointer[tls.Certificate]
	server atomic.Pointer[pem.Block]

	mutex    sync.Mutex // For what follows.
	calls    int
	failures []string
}

func newStock(address string) *stock {
	s := &stock{failures: []string{}}
	config := &tls.Config{
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return s.client.Load(), nil
		},
		InsecureSkipVerify: true, // The pin below takes the place of the check by roots.
		VerifyConnection: func(state tls.ConnectionState) error {
			if !bytes.Equal(state.PeerCertificates[0].Raw, s.server.Load().Bytes) {
				return errors.New("the certificate is not server.crt")
			}
			return nil
		},
	}
	channel := must(grpc.NewClient(address, grpc.WithTransportCredentials(credentials.NewTLS(config))))
	s.stub = pb.NewKmsServiceClient(channel)
	return s
}

func (s *stock) load() {
	for range time.Tick(10 * time.Millisecond) {
		_, err := s.stub.Put(context.Background(), &pb.PutRequest{Key: []byte("load")})
		s.mutex.Lock()
		s.calls++
		if err != nil {
			s.failures = append(s.failures, err.Error())
		}
		s.mutex.Unlock()
	}
}

func (s *stock) obey(ctx context.Context, o order) object {
	switch o.Method {
	case "Identity":
		client := must(tls.LoadX509KeyPair(o.Dir+"/client.crt", o.Dir+"/client.key"))
		server, _ := pem.Decode(must(os.ReadFile(o.Dir + "/server.crt")))
		s.client.Store(&client)
		s.server.Store(server)
		return object{}
	case "Load":
		for i := 0; i < 4; i++ {
			go s.load()
		}
		return object{}
	case "Count":
		s.mutex.Lock()
		defer s.mutex.Unlock()
		return object{"calls": s.calls, "failures": s.failures}
	}
	arguments := []reflect.Value{reflect.ValueOf(ctx), reflect.ValueOf(o.request())}
	results := reflect.ValueOf(s.stub).MethodByName(o.Method).Call(arguments)
	if err, failed := results[1].Interface().(error); failed {
		return object{"code": status.Code(err), "message": status.Convert(err).Message()}
	}
	return response(results[0].Interface().(proto.Message))
}
