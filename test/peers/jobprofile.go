package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime/pprof"
	"time"
)

const profileTimeout = 30 * time.Second

// startProfiles starts CPU profiles of this process and the brokers. stop ends them and writes PREFIX-worker.pprof and
// PREFIX-brokerN.pprof.
func startProfiles(ctx context.Context, prefix string, brokers []*brokerProcess) (stop func() error, err error) {
	if err := os.MkdirAll(filepath.Dir(prefix), 0o750); err != nil {
		return nil, err
	}

	stopOwn, err := startOwnProfile(prefix + "-worker.pprof")
	if err != nil {
		return nil, fmt.Errorf("profile the worker: %w", err)
	}

	stops := []func() error{stopOwn}
	stop = func() error {
		var failures []error
		for _, stopOne := range stops {
			failures = append(failures, stopOne())
		}
		return errors.Join(failures...)
	}

	for i, broker := range brokers {
		stopBroker, err := startBrokerProfile(ctx, broker.admin, fmt.Sprintf("%s-broker%d.pprof", prefix, i+1))
		if err != nil {
			return nil, errors.Join(fmt.Errorf("profile a broker: %w", err), stop())
		}
		stops = append(stops, stopBroker)
	}
	return stop, nil
}

func startOwnProfile(path string) (stop func() error, err error) {
	file, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	if err := pprof.StartCPUProfile(file); err != nil {
		return nil, errors.Join(err, file.Close())
	}

	return func() error {
		pprof.StopCPUProfile()
		return file.Close()
	}, nil
}

// startBrokerProfile requests a profile that is longer than any measurement, whose duration is not known in advance.
// net/http/pprof ends it, and still responds, when the client closes its sending side.
func startBrokerProfile(ctx context.Context, address, path string) (stop func() error, err error) {
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}

	_, err = fmt.Fprintf(conn, "GET /debug/pprof/profile?seconds=3600 HTTP/1.1\r\nHost: %s\r\n\r\n", address)
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}

	return func() error {
		defer func() { _ = conn.Close() }()
		if err := saveBrokerProfile(conn.(*net.TCPConn), path); err != nil {
			return fmt.Errorf("save %s: %w", path, err)
		}
		return nil
	}, nil
}

func saveBrokerProfile(conn *net.TCPConn, path string) error {
	if err := conn.SetDeadline(time.Now().Add(profileTimeout)); err != nil {
		return err
	}
	if err := conn.CloseWrite(); err != nil {
		return err
	}

	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()

	profile, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d: %.200s", response.StatusCode, profile)
	}
	return os.WriteFile(path, profile, 0o600)
}
