// SPDX-License-Identifier: Apache-2.0

package native

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/peer"

	"novakms"
	pb "novakms/novakmsv1"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// relay passes a lock's calls on to the agent, even if they have been cancelled meanwhile.
type relay struct {
	pb.UnimplementedKmsServiceServer
	agent pb.KmsServiceClient
}

func (r relay) PutIf(_ context.Context, request *pb.PutIfRequest) (*pb.PutIfResponse, error) {
	return r.agent.PutIf(context.Background(), request)
}

func (r relay) DeleteIf(_ context.Context, request *pb.DeleteIfRequest) (*pb.DeleteIfResponse, error) {
	return r.agent.DeleteIf(context.Background(), request)
}

func (r relay) GetLatest(_ context.Context, request *pb.GetLatestRequest) (*pb.GetLatestResponse, error) {
	return r.agent.GetLatest(context.Background(), request)
}

// throughRelay returns a client whose requests go to hook, which may call forward. A connection allows two
// calls at a time.
func throughRelay(t *testing.T, hook func(call context.Context, request any, forward func())) *novakms.Client {
	agent := must(grpc.NewClient("unix:"+os.Getenv("NOVAKMS_SOCKET"),
		grpc.WithTransportCredentials(insecure.NewCredentials())))
	server := grpc.NewServer(grpc.MaxConcurrentStreams(2), grpc.UnaryInterceptor(
		func(call context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (response any, err error) {
			err = context.DeadlineExceeded
			hook(call, request, func() { response, err = handle(call, request) })
			return response, err
		}))
	pb.RegisterKmsServiceServer(server, relay{agent: pb.NewKmsServiceClient(agent)})
	folder := must(os.MkdirTemp("", "relay")) // The name of t.TempDir can be too long for a socket.
	path := filepath.Join(folder, "socket")
	go server.Serve(must(net.Listen("unix", path)))
	client := must(novakms.NewAt(path))
	t.Cleanup(func() { client.Close(); server.Stop(); agent.Close(); os.RemoveAll(folder) })
	return client
}

// expectFree waits until another client can acquire the lock that is named after the test.
func expectFree(t *testing.T) {
	t.Helper()
	kms, ctx := open(t)
	_, err := kms.Acquire(ctx, t.Name(), time.Hour, nil)
	expect(t, err, nil)
}

func TestAReleaseWithAContextThatIsDone(t *testing.T) {
	kms, ctx := open(t)
	for _, timeout := range []time.Duration{0, time.Hour} {
		lock := must(kms.Acquire(ctx, t.Name(), time.Hour, nil))
		done, cancel := context.WithTimeout(ctx, timeout)
		cancel()
		if err := lock.Release(done); err != nil && !err.(*novakms.Error).MaybeExecuted {
			t.Fatal(err)
		}
	}
	expectFree(t)
}

func TestASlowReleaseContinuesInTheBackground(t *testing.T) {
	t.Parallel()
	_, ctx := open(t)
	request, cancel := context.WithCancel(ctx)
	defer cancel()
	returned := make(chan struct{})
	kms := throughRelay(t, func(call context.Context, request any, forward func()) {
		if _, ok := request.(*pb.DeleteIfRequest); ok && !isClosed(returned) {
			cancel()
			<-returned
			return
		}
		forward()
	})
	expect(t, must(kms.Acquire(ctx, t.Name(), time.Hour, nil)).Release(request), context.Canceled)
	close(returned)
	expectFree(t)
}

func TestTheCleanupDoesNotOvertakeACancelledWrite(t *testing.T) {
	_, ctx := open(t)
	request, cancel := context.WithCancel(ctx)
	defer cancel()
	delay := make(chan time.Duration, 1)
	kms := throughRelay(t, func(_ context.Context, request any, forward func()) {
		if write, _ := request.(*pb.PutIfRequest); write.GetTtlMs() == uint64(time.Hour.Milliseconds()) {
			defer func(start time.Time) { delay <- time.Since(start) }(time.Now())
			cancel()
			time.Sleep(100 * time.Millisecond) // A slow node.
		}
		forward()
	})
	_, err := kms.Acquire(request, t.Name(), time.Hour, nil)
	expect(t, err, context.Canceled)
	if <-delay >= time.Second {
		t.Skip("the machine stalled for longer than Acquire waits for a write")
	}
	expectFree(t)
}

func TestAReleaseWaitsNeitherForARenewalNorForOtherCalls(t *testing.T) {
	_, ctx := open(t)
	hanging := make(chan struct{}, 100)
	kms := throughRelay(t, func(call context.Context, request any, forward func()) {
		forward()
		write, _ := request.(*pb.PutIfRequest)
		if _, isGet := request.(*pb.GetRequest); isGet || write.GetVersion() != nil {
			hanging <- struct{}{}
			<-call.Done()
		}
	})
	lock, renewed := must(kms.Acquire(ctx, t.Name(), time.Hour, nil)), make(chan error, 1)
	for n := 0; n < 2; n++ {
		go kms.Get(ctx, "k")
		<-hanging
	}
	go func() { renewed <- lock.Renew(ctx) }()
	select {
	case <-hanging:
	case <-ctx.Done():
		t.Fatal("the renewal was not sent")
	}
	expect(t, lock.Release(ctx), nil)
	expect(t, <-renewed, novakms.ErrLockLost)
	expectFree(t)
}

func TestAnAcquisitionDoesNotUseTheConnectionOfRenewals(t *testing.T) {
	_, ctx := open(t)
	var connections sync.Map // By whether the write is a renewal. Each connection has its own *net.UnixAddr.
	kms := throughRelay(t, func(call context.Context, request any, forward func()) {
		caller, _ := peer.FromContext(call)
		connections.Store(request.(*pb.PutIfRequest).Version != nil, caller.Addr)
		forward()
	})
	expect(t, must(kms.Acquire(ctx, t.Name(), time.Hour, nil)).Renew(ctx), nil)
	acquisition, _ := connections.Load(false)
	if renewal, _ := connections.Load(true); renewal == acquisition {
		t.Error("a renewal can wait behind acquisitions")
	}
}

func TestOnlyOneWaiterPolls(t *testing.T) {
	holder, ctx := open(t)
	lock := must(holder.Acquire(ctx, t.Name(), time.Hour, nil))
	values, results := make(chan string, 10000), make(chan error, 8)
	kms := throughRelay(t, func(_ context.Context, request any, forward func()) {
		if write, ok := request.(*pb.PutIfRequest); ok {
			values <- string(write.Value)
		}
		forward()
	})
	for n := 0; n < cap(results); n++ {
		go func() {
			lock, err := kms.Acquire(ctx, t.Name(), time.Hour, nil)
			if err == nil {
				err = lock.Release(ctx)
			}
			results <- err
		}()
	}
	if first := <-values; <-values != first || <-values != first || <-values != first {
		t.Error("several waiters poll")
	}
	_, err := kms.TryAcquire(ctx, t.Name(), time.Hour, nil)
	expect(t, err, novakms.ErrAlreadyExists)
	brief, stop := context.WithTimeout(ctx, 50*time.Millisecond)
	defer stop()
	_, err = kms.Acquire(brief, t.Name(), 6*time.Second, nil)
	expect(t, err, context.DeadlineExceeded)
	request, cancel := context.WithCancel(ctx)
	time.AfterFunc(10*time.Millisecond, cancel)
	_, err = kms.Acquire(request, t.Name(), time.Hour, nil)
	expect(t, err, context.Canceled)
	expect(t, lock.Release(ctx), nil)
	for n := 0; n < cap(results); n++ {
		expect(t, <-results, nil)
	}
}

func TestUpdatesLeaveTheQueueAndMayBeNested(t *testing.T) {
	t.Parallel()
	kms, ctx := open(t)
	inner := func(current []byte, _ bool) ([]byte, error) { return append(current, "inner "...), nil }
	stored := must(kms.Update(ctx, t.Name(), func(current []byte, exists bool) ([]byte, error) {
		if !exists {
			for _, timeout := range []time.Duration{0, time.Hour} {
				done, cancel := context.WithTimeout(ctx, timeout)
				cancel()
				_, err := kms.Update(done, t.Name(), inner, nil)
				if !errors.Is(err, done.Err()) || err.(*novakms.Error).MaybeExecuted {
					t.Error(err)
				}
			}
			must(kms.Update(ctx, t.Name(), inner, nil))
		}
		return append(current, "outer"...), nil
	}, nil))
	if string(stored.Value) != "inner outer" {
		t.Errorf("got %q", stored.Value)
	}
}

func isClosed(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}

func TestAnExpiryIsALossAndAReleaseIsNot(t *testing.T) {
	t.Parallel()
	kms, ctx := open(t)
	released := must(kms.Acquire(ctx, t.Name(), time.Hour, &novakms.LockOptions{KeepAlive: true}))
	expect(t, released.Release(ctx), nil)
	lock := must(kms.Acquire(ctx, t.Name(), time.Hour, &novakms.LockOptions{MaxClockSkew: time.Hour - time.Second}))
	<-lock.Lost()
	expect(t, lock.Renew(ctx), novakms.ErrLockLost)
	expect(t, lock.Release(ctx), novakms.ErrLockLost)
	expectFree(t)
	if isClosed(released.Lost()) {
		t.Error("a release counts as a loss")
	}
}
