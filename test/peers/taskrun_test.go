package main

import (
	"errors"
	"strings"
	"testing"
)

// startShell runs a script as a client process.
func startShell(t *testing.T, script string) *clientProcesses {
	clients, err := startClients(clientCommand(".", "sh", "-c", script))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(clients.stop)
	return clients
}

func TestTheLedgerOfTasksFailsIfTheWorkerExitsBeforeTheLastJob(t *testing.T) {
	t.Parallel()
	run := &taskRun{worker: startShell(t, `echo '[[0, 10], [2, 20]]'`)}
	run.ledger.add(3)

	err := run.awaitJobs(t.Context())
	if !errors.Is(err, errClientExited) || !strings.Contains(err.Error(), "1 of 3 jobs") {
		t.Errorf("got %v", err)
	}
}

func TestTheLedgerOfTasksAwaitsCompletionsAndSeesALateSecondRun(t *testing.T) {
	t.Parallel()
	if _, err := find("initdb"); err != nil {
		t.Skip("LEFT OUT: no PostgreSQL: ", err)
	}
	server, err := startPostgres(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer server.stop()

	// The third poll finds no unfinished job.
	run := &taskRun{system: taskSystem{backend: onPostgres, unfinished: "select 3 - nextval('polls')"}}
	run.backend, err = startBackend(t.Context(), onPostgres, "", server)
	if err != nil {
		t.Fatal(err)
	}
	defer run.backend.stop()
	if _, err := run.backend.pool.Exec(t.Context(), "create sequence polls"); err != nil {
		t.Fatal(err)
	}

	// One write delivers both lines.
	run.worker = startShell(t, `printf '[[0, 10]]\n[[0, 20]]\n'; read line`)
	run.ledger.add(1)

	err = run.awaitJobs(t.Context())
	if err == nil || !strings.Contains(err.Error(), "job 0 ran twice") {
		t.Errorf("got %v", err)
	}

	polls, err := run.backend.count(t.Context(), "select last_value from polls")
	if err != nil || polls != 3 {
		t.Errorf("%d polls, %v", polls, err)
	}
}
