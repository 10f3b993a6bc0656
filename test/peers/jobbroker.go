package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"waggle/client"
)

const brokerStartTimeout = time.Minute

// brokerProcess is a running `waggle serve`. It inherits WAGGLE_ variables, and otherwise has default settings.
type brokerProcess struct {
	command *exec.Cmd
	// address is that of the API, and admin that of /debug/pprof.
	address, admin string
	// exited is closed when the process has ended.
	exited chan struct{}
}

// startBrokers returns when the brokers are ready and each sees the others in the mesh.
func startBrokers(ctx context.Context, program, databaseURL string, count int) ([]*brokerProcess, error) {
	ctx, cancel := context.WithTimeout(ctx, brokerStartTimeout)
	defer cancel()

	var brokers []*brokerProcess
	for i := range count {
		broker, err := startBroker(program, databaseURL, fmt.Sprintf("broker%d", i+1))
		if err != nil {
			stopBrokers(brokers)
			return nil, err
		}
		brokers = append(brokers, broker)
	}

	for _, broker := range brokers {
		if err := broker.awaitMesh(ctx, count); err != nil {
			stopBrokers(brokers)
			return nil, err
		}
	}
	return brokers, nil
}

func startBroker(program, databaseURL, name string) (*brokerProcess, error) {
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	adminPort, err := freePort()
	if err != nil {
		return nil, err
	}

	b := &brokerProcess{
		address: fmt.Sprintf("127.0.0.1:%d", port),
		admin:   fmt.Sprintf("127.0.0.1:%d", adminPort),
		exited:  make(chan struct{}),
	}
	b.command = exec.Command(program, "serve", "--name", name, "--database-url", databaseURL,
		"--listen", b.address, "--admin-listen", b.admin, "--mesh-listen", "127.0.0.1:0",
		"--drain-delay", "0s", "--log-level", "error")
	b.command.Stderr = os.Stderr
	if err := b.command.Start(); err != nil {
		return nil, fmt.Errorf("%w; run `make build`, or set -waggle", err)
	}

	go func() {
		defer close(b.exited)
		_ = b.command.Wait()
	}()
	return b, nil
}

func (b *brokerProcess) awaitMesh(ctx context.Context, size int) error {
	c, err := client.New(client.Config{URLs: []string{b.address}, Rounds: 1, NoDiscovery: true})
	if err != nil {
		return err
	}
	defer c.Close()

	for {
		err := checkMesh(ctx, c, size)
		if err == nil {
			return nil
		}

		select {
		case <-b.exited:
			return errors.New("a broker exited during startup; see its output above")
		case <-ctx.Done():
			return fmt.Errorf("wait for the broker at %s: %w", b.address, err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// checkMesh returns an error unless the broker is ready and sees size live members, including itself.
func checkMesh(ctx context.Context, c *client.Client, size int) error {
	if err := c.Admin().Ready(ctx); err != nil {
		return err
	}

	_, members, err := c.Admin().MeshMembers(ctx)
	if err != nil {
		return err
	}

	alive := 0
	for _, member := range members {
		if member.Self || member.State == "alive" {
			alive++
		}
	}
	if alive < size {
		return fmt.Errorf("it sees %d of %d mesh members", alive, size)
	}
	return nil
}

func stopBrokers(brokers []*brokerProcess) {
	for _, broker := range brokers {
		_ = broker.command.Process.Signal(os.Interrupt)
	}
	for _, broker := range brokers {
		<-broker.exited
	}
}
