// SPDX-License-Identifier: Apache-2.0

package native

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"novakms"
	pb "novakms/novakmsv1"
)

const patience = 2 * time.Minute

// mockAgent listens for a client. The test plays the agent's part.
type mockAgent struct {
	*net.UnixListener
	kms *novakms.Client
	ctx context.Context
}

type mockConn struct{ net.Conn }

func newMockAgent(t *testing.T) mockAgent {
	folder := must(os.MkdirTemp("", "mock"))
	path := filepath.Join(folder, "socket")
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	m := mockAgent{must(net.ListenUnix("unix", &net.UnixAddr{Name: path})), must(novakms.NewAt(path)), ctx}
	m.SetDeadline(time.Now().Add(patience))
	t.Cleanup(func() { cancel(); m.kms.Close(); m.Close(); os.RemoveAll(folder) })
	return m
}

// accept returns the next connection after its ping.
func (m mockAgent) accept() mockConn {
	c := mockConn{must(m.Accept())}
	c.SetDeadline(time.Now().Add(patience))
	c.read(nil)
	c.write(&pb.FrameHeader{Kind: &pb.FrameHeader_Ping{Ping: &pb.Ping{Ack: true}}}, nil)
	return c
}

// put starts a write.
func (m mockAgent) put(ctx context.Context, key string, size int) <-chan error {
	result := make(chan error, 1)
	go func() { result <- m.kms.Put(ctx, key, make([]byte, size), nil) }()
	return result
}

func (c mockConn) read(message proto.Message) *pb.FrameHeader {
	prefix, header := make([]byte, 6), &pb.FrameHeader{}
	must(io.ReadFull(c, prefix))
	rest, headerLength := make([]byte, binary.BigEndian.Uint32(prefix)-2), binary.BigEndian.Uint16(prefix[4:])
	must(io.ReadFull(c, rest))
	must(0, proto.Unmarshal(rest[:headerLength], header))
	if message != nil {
		must(0, proto.Unmarshal(rest[headerLength:], message))
	}
	return header
}

func (c mockConn) write(header *pb.FrameHeader, message proto.Message) {
	head, payload := must(proto.Marshal(header)), must(proto.Marshal(message))
	frame := binary.BigEndian.AppendUint32(nil, uint32(2+len(head)+len(payload)))
	frame = binary.BigEndian.AppendUint16(frame, uint16(len(head)))
	must(c.Write(append(append(frame, head...), payload...)))
}

func (c mockConn) respond(request *pb.FrameHeader, message proto.Message) {
	response := &pb.Response{CallId: request.GetRequest().CallId}
	c.write(&pb.FrameHeader{Kind: &pb.FrameHeader_Response{Response: response}}, message)
}

func expectFailure(t *testing.T, err error, code codes.Code, maybeExecuted bool) {
	t.Helper()
	var e *novakms.Error
	if !errors.As(err, &e) || e.Code != code || e.MaybeExecuted != maybeExecuted {
		t.Errorf("got %#v, want %v and MaybeExecuted %v", err, code, maybeExecuted)
	}
}

func TestResponsesOfAnySizeArriveInAnyOrder(t *testing.T) {
	m := newMockAgent(t)
	results := make(chan error, 40)
	valueOf := func(key string) string { return strings.Repeat(key, len(key)*len(key)*3) } // Up to 192 kB.
	for n := 1; n <= cap(results); n++ {
		go func(key string) {
			value, err := m.kms.Get(m.ctx, key)
			if err == nil && string(value) != valueOf(key) {
				err = errors.New("another call's response")
			}
			results <- err
		}(strings.Repeat(string(rune('0'+n)), n))
	}
	conn := m.accept()
	func() {
		for n := 0; n < cap(results); n++ {
			request := &pb.GetRequest{}
			header := conn.read(request)
			defer conn.respond(header, &pb.GetResponse{Value: []byte(valueOf(string(request.Key)))})
		}
	}()
	for n := 0; n < cap(results); n++ {
		expect(t, <-results, nil)
	}
}

func TestAGoawayDividesTheCalls(t *testing.T) {
	m := newMockAgent(t)
	finished, old := m.put(m.ctx, "finished", 0), m.accept()
	first := old.read(nil)
	lost := m.put(m.ctx, "lost", 0)
	goaway := &pb.Goaway{LastCallId: old.read(nil).GetRequest().CallId}
	moved := m.put(m.ctx, "moved", 0)
	old.read(nil)
	old.write(&pb.FrameHeader{Kind: &pb.FrameHeader_Goaway{Goaway: goaway}}, nil)

	next, request := m.accept(), &pb.PutRequest{}
	next.respond(next.read(request), nil)
	if expect(t, <-moved, nil); string(request.Key) != "moved" {
		t.Errorf("%s was repeated", request.Key)
	}
	old.respond(first, nil)
	expect(t, <-finished, nil)
	old.Close()
	expectFailure(t, <-lost, codes.Unknown, true)
}

func TestOnlyAWholeRequestMayHaveBeenExecuted(t *testing.T) {
	m := newMockAgent(t)
	large, old := m.put(m.ctx, "large", 3<<20), m.accept()
	must(old.Read(make([]byte, 1))) // The rest does not fit into the socket.
	brief, cancel := context.WithTimeout(m.ctx, 20*time.Millisecond)
	defer cancel()
	expectFailure(t, <-m.put(brief, "queued", 0), codes.DeadlineExceeded, false)
	old.Close()
	next := m.accept()
	next.respond(next.read(nil), nil)
	expect(t, <-large, nil)
}

func TestTheAgentNeverHas256CallsOfAConnection(t *testing.T) {
	m := newMockAgent(t)
	first, cancel := context.WithCancel(m.ctx)
	defer cancel()
	cancelled, conn := m.put(first, "k", 0), m.accept()
	id := conn.read(nil).GetRequest().CallId
	for n := 0; n < 300; n++ {
		m.put(m.ctx, "k", 0)
	}
	for n := 1; n < 255; n++ {
		conn.read(nil)
	}
	brief, stop := context.WithTimeout(m.ctx, 20*time.Millisecond)
	defer stop()
	expectFailure(t, <-m.put(brief, "k", 0), codes.DeadlineExceeded, false)
	cancel()
	expectFailure(t, <-cancelled, codes.Canceled, true)
	if header := conn.read(nil); header.GetCancel().GetCallId() != id {
		t.Error("got", header)
	}
	if header := conn.read(nil); header.GetRequest() == nil {
		t.Error("got", header)
	}
}

func TestCloseEndsAllCallsAndGoroutines(t *testing.T) {
	m, silent := newMockAgent(t), newMockAgent(t)
	sent, conn := m.put(m.ctx, "sent", 0), m.accept()
	conn.read(nil)
	begun := m.put(m.ctx, "begun", 3<<20)
	must(conn.Read(make([]byte, 1)))
	connecting := silent.put(silent.ctx, "k", 0)
	defer must(silent.Accept()).Close()

	m.kms.Close()
	silent.kms.Close()
	expectFailure(t, <-sent, codes.Canceled, true)
	expectFailure(t, <-begun, codes.Canceled, false)
	expectFailure(t, <-connecting, codes.Canceled, false)
	must(io.Copy(io.Discard, conn))
	for stacks := make([]byte, 1<<20); ; runtime.Gosched() {
		all := string(stacks[:runtime.Stack(stacks, true)])
		if !strings.Contains(all, "novakms.(*frameConn)") && !strings.Contains(all, "novakms.(*agentSocket)") {
			break
		}
		if m.ctx.Err() != nil {
			t.Fatal(all)
		}
	}
}

// The first pings get HTTP/2's SETTINGS, as late pings do from an agent of 0.4.0.
func TestLatePingsDoNotMakeAnAgentOldForGood(t *testing.T) {
	t.Parallel()
	m, framed := newMockAgent(t), make(chan struct{}, 100)
	go func() {
		for number := 0; ; number++ {
			client, err := m.Accept()
			if err != nil {
				return
			}
			agent := must(net.Dial("unix", os.Getenv("NOVAKMS_SOCKET")))
			go func(isLate bool) {
				defer agent.Close()
				if isLate {
					client.Write([]byte{0, 0, 0, 4, 0, 0, 0, 0, 0})
					io.Copy(io.Discard, client)
					return
				}
				go func() { io.Copy(client, agent); client.Close() }()
				for chunk := make([]byte, 4096); ; {
					count, err := client.Read(chunk)
					if err != nil {
						return
					}
					if count > 6 && chunk[0] == 0 && chunk[6] == 0x0a && strings.Contains(string(chunk[:count]), "/WhoAmI") {
						framed <- struct{}{}
					}
					agent.Write(chunk[:count])
				}
			}(number < 2)
		}
	}()
	for len(framed) == 0 {
		if _, err := m.kms.WhoAmI(m.ctx); err != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Millisecond) // The interval of polling.
	}
}

func TestAForgottenClientReleasesItsConnection(t *testing.T) {
	m := newMockAgent(t)
	ctx, cancel := context.WithCancel(m.ctx)
	result := mockAgent{kms: must(novakms.NewAt(m.Addr().String()))}.put(ctx, "k", 0)
	conn := m.accept()
	conn.read(nil)
	cancel() // No response ends the client's read.
	<-result
	closed := make(chan error, 1)
	go func() { _, err := io.Copy(io.Discard, conn); closed <- err }()
	for len(closed) == 0 {
		runtime.GC()
	}
	expect(t, <-closed, nil)
}

func TestKnownWalletsNeedNoCallUntilTheVersionChanges(t *testing.T) {
	m := newMockAgent(t)
	var calls, version atomic.Uint32
	go func() {
		conn := m.accept()
		for request := (&pb.GetPublicKeyRequest{}); request.Name != "users#last"; {
			header := conn.read(request)
			calls.Add(1)
			conn.respond(header, &pb.GetPublicKeyResponse{Name: request.Name, Version: version.Load(),
				Type: pb.KeyType_KEY_TYPE_ED25519, PublicKey: make([]byte, 32)})
		}
	}()
	kms := must(novakms.ConnectAt(m.ctx, m.Addr().String()))
	defer kms.Close()
	open := func(user string) uint32 { return must(kms.Wallet(m.ctx, "users", user, nil)).PublicKey().Version }
	version.Store(1)
	for before := uint32(0); before != calls.Load(); open("known") {
		before = calls.Load()
	}
	version.Store(2)
	if open("new") != 2 || open("known") != 2 {
		t.Error("a wallet has the former version")
	}
	for version.Store(3); open("known") != 3; {
	}
	open("last")
}
