// SPDX-License-Identifier: Apache-2.0

//go:build unix

// Package novakmstest starts a real development node and agent for a test.
//
// It runs the programs nova-kms and novakms-agent from Options.Programs, or else from the PATH.
// They get a temporary directory, free ports and a private socket, and none of the test's
// environment, so tests may run in parallel. They stop when the test ends or its process dies.
package novakmstest

import (
	"bufio"
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"novakms"
)

//go:embed supervise.sh
var supervise string

// Options are the options of Start.
type Options struct {
	Settings map[string]string // The node's settings, such as MASTER_SECRET_HEX or MAX_VALUE_SIZE.
	Programs string            // The directory of nova-kms and novakms-agent; empty means the PATH.
	Timeout  time.Duration     // For startup; 0 means one minute.
	App      string            // The path of an application file, which may be bound to a production cluster.
}

// DevKMS is a running development node and its agent.
type DevKMS struct {
	Client    *novakms.ConfiguredClient // Uses NovaV2 and Quorum by default. Nil with Options.App.
	Connected *novakms.ConnectedClient  // Nil without Options.App.
	Socket    string                    // For novakms.ConnectAt, or as NOVAKMS_SOCKET of another program.
	DevDir    string                    // For novakmsctl --dev-dir.
	log       string
}

// Connect starts a node and an agent with the application file at the path app, and returns their client.
func Connect(t testing.TB, app string) *novakms.ConnectedClient {
	t.Helper()
	if app == "" {
		t.Fatal("novakmstest.Connect needs the path of an application file")
	}
	return Start(t, &Options{App: app}).Connected
}

// NewClient starts a node and an agent with the default options, and returns a client that uses NovaV2 and
// Quorum.
func NewClient(t testing.TB) *novakms.Client {
	t.Helper()
	return New(t).With(novakms.NovaV2, novakms.Quorum)
}

// New is like NewClient, for applications that use WithDefaults.
func New(t testing.TB) *novakms.ConfiguredClient {
	t.Helper()
	return Start(t, nil).Client
}

// Start starts a node and an agent, and returns when keys are available. Options may be nil.
// If startup or the test fails, the test's output has the programs' log.
func Start(t testing.TB, options *Options) *DevKMS {
	t.Helper()
	if options == nil {
		options = &Options{}
	}
	kms := &DevKMS{}
	err := kms.start(t, options)
	if err != nil {
		t.Fatalf("the development node and agent did not start: %v\n%s", err, kms.Log())
	}
	client, err := kms.open(options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		client.Close()
		if t.Failed() {
			t.Logf("the log of nova-kms and novakms-agent:\n%s", kms.Log())
		}
	})
	return kms
}

func (k *DevKMS) open(options *Options) (client *novakms.Client, err error) {
	if options.App != "" {
		if k.Connected, err = novakms.ConnectAt(context.Background(), k.Socket); err != nil {
			return nil, err
		}
		return k.Connected.Client, nil
	}
	if client, err = novakms.NewAt(k.Socket); err == nil {
		k.Client = client.WithDefaults(novakms.NovaV2, novakms.Quorum)
	}
	return client, err
}

// Log returns what the programs have logged so far. It is empty after the test has ended.
func (k *DevKMS) Log() string {
	text, _ := os.ReadFile(k.log)
	return string(text)
}

func find(name, programs string) (string, error) {
	if programs != "" {
		path, err := filepath.Abs(filepath.Join(programs, name))
		if err != nil {
			return "", err
		}
		name = path
	}
	path, err := exec.LookPath(name)
	if err != nil {
		return "", fmt.Errorf("%w: put nova-kms and novakms-agent on the PATH, "+
			"or name their directory in Options.Programs", err)
	}
	return filepath.Abs(path)
}

// command returns the supervisor of both programs, for a directory that it will remove.
func command(dir string, options *Options) (*exec.Cmd, error) {
	cmd := exec.Command("/bin/sh", "-c", supervise, "novakms-testing", dir)
	for _, name := range []string{"nova-kms", "novakms-agent"} {
		path, err := find(name, options.Programs)
		if err != nil {
			return nil, err
		}
		cmd.Args = append(cmd.Args, path)
	}
	cmd.Args = append(cmd.Args, options.App)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	for name, value := range options.Settings {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return cmd, nil
}

func (k *DevKMS) start(t testing.TB, options *Options) error {
	parent, err := filepath.Abs(os.TempDir())
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(parent, "novakms-test-")
	if err != nil {
		return err
	}
	t.Cleanup(func() { os.RemoveAll(dir) }) // In case the supervisor does not start.
	k.DevDir, k.log = filepath.Join(dir, "kms"), filepath.Join(dir, "log")
	cmd, err := command(dir, options)
	if err != nil {
		return err
	}
	log, err := os.OpenFile(k.log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd.Stderr = log
	input, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err = cmd.Start(); err != nil {
		return err
	}
	t.Cleanup(func() {
		input.Close()
		cmd.Wait()
	})
	k.Socket, err = readSocket(bufio.NewReader(output), options.Timeout)
	return err
}

func readSocket(output *bufio.Reader, timeout time.Duration) (string, error) {
	if timeout == 0 {
		timeout = time.Minute
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	lines := make(chan string, 1)
	go func() {
		line, _ := output.ReadString('\n')
		lines <- line
	}()
	select {
	case line := <-lines:
		if line == "" {
			return "", fmt.Errorf("a program exited")
		}
		return strings.TrimSuffix(line, "\n"), nil
	case <-timer.C:
		return "", fmt.Errorf("no keys within %v", timeout)
	}
}
