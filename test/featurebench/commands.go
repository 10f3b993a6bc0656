package main

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"waggle/client"
)

// The functions of this file make one call through the command line.

func pushAndWait(delay time.Duration) func(context.Context, *subject, string) error {
	return func(ctx context.Context, s *subject, name string) error {
		queue := s.app + ".normal"
		push := []string{"push", queue, "--messages", "--partition", "cli", "--header", "waggle-task=echo"}
		if delay > 0 {
			push = append(push, "--delay", delay.String())
		}

		message := fmt.Sprintf(`{"transactionId":%q,"data":{"name":%q}}`, name, name)
		if _, err := s.output(ctx, message, push...); err != nil {
			return err
		}
		return awaitResult(ctx, s, name,
			"--queue", queue, "--group", "tasks", "--partition", "cli", "--transaction-id", name)
	}
}

func signalAndWait(ctx context.Context, s *subject, input string) error {
	name, handle, _ := strings.Cut(input, " ")
	if _, err := s.output(ctx, "", "signal", s.app, name, strconv.Quote(name)); err != nil {
		return err
	}
	return awaitResult(ctx, s, name, handle)
}

// awaitResult waits for the job that the arguments select, and checks its result.
func awaitResult(ctx context.Context, s *subject, want string, job ...string) error {
	printed, err := s.output(ctx, "", append([]string{"job", "status", "--wait", "--json"}, job...)...)
	if err != nil {
		return err
	}

	var status client.JobStatus
	if err := json.Unmarshal([]byte(printed), &status); err != nil {
		return err
	}
	return expect(string(status.Result), strconv.Quote(want))
}

func listJobs(ctx context.Context, s *subject, _ string) error {
	printed, err := s.output(ctx, "", "job", "list", "--app", s.app, "--limit", strconv.Itoa(pageSize))
	if err != nil {
		return err
	}
	return expect(strings.Count(printed, "echo"), pageSize)
}

func getKey(ctx context.Context, s *subject, key string) error {
	return printsOne(ctx, s, "kv", "get", namespace, key)
}

func putKey(ctx context.Context, s *subject, key string) error {
	_, err := s.output(ctx, "", "kv", "put", namespace, key, "1")
	return err
}

func incrementKey(ctx context.Context, s *subject, key string) error {
	return printsOne(ctx, s, "kv", "incr", namespace, key)
}

func printsOne(ctx context.Context, s *subject, arguments ...string) error {
	printed, err := s.output(ctx, "", arguments...)
	if err != nil {
		return err
	}
	return expect(printed, "1")
}

func pushAndPop(size int) func(context.Context, *subject, string) error {
	random := make([]byte, size*3/4)
	_, _ = rand.Read(random) // it never fails
	text := base64.StdEncoding.EncodeToString(random)

	return func(ctx context.Context, s *subject, name string) error {
		const queue = "cli.bodies"
		body := `{"name":"` + name + `","text":"` + text + `"}`
		if _, err := s.output(ctx, body, "push", queue, "--key", "k"); err != nil {
			return err
		}

		printed, err := s.output(ctx, "", "pop", queue,
			"--group", "bench", "--delivery", "key", "--from", "beginning", "--wait", "--ack", "--data-only")
		if err != nil {
			return err
		}
		return expect(printed, body)
	}
}
