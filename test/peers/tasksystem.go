package main

import (
	"context"
	"os/exec"
	"strconv"
)

const (
	waggleProcesses = "waggle-py"
	celery          = "celery"
	waggleThreads   = "waggle-py0"
	pgQueuer        = "pgqueuer"
	waggleOnNode    = "waggle-ts"
	bullMQ          = "bullmq"
	graphile        = "graphile"
)

// taskLanguage is how the senders and workers of a language run. Its main program has the roles sender and worker.
type taskLanguage struct {
	folder, program, main string
	install               func(context.Context) error
}

var (
	pythonTasks = &taskLanguage{"python/tasks", pythonProgram, "main.py", installPythonPackages}
	nodeTasks   = &taskLanguage{nodeFolder, "node", "main.js", installNodePackages}
)

// taskClass is what the systems whose backlogs are compared have in common.
type taskClass struct {
	language *taskLanguage
	// handlers is the number of jobs that the worker runs at a time.
	handlers int
	// scale multiplies -task-jobs where that many jobs would be over too soon to measure.
	scale int
}

var (
	inChildProcesses = taskClass{language: pythonTasks, handlers: 4, scale: 2}
	inPythonProcess  = taskClass{language: pythonTasks, handlers: 16, scale: 6}
	inNodeProcess    = taskClass{language: nodeTasks, handlers: 100, scale: 12}
)

// submitMode is a way in which a sender submits jobs.
type submitMode string

const (
	// blockingCalls submits single jobs, with a thread for each submitter.
	blockingCalls submitMode = "blocking"
	// asyncCalls submits single jobs, with all submitters on one event loop.
	asyncCalls submitMode = "async"
	// inBulk submits many jobs at a time. It builds backlogs, and is not measured.
	inBulk submitMode = "bulk"
)

// taskSystem is a task library.
type taskSystem struct {
	taskClass
	name string
	// module is its file in the language's folder.
	module  string
	backend backendKind
	// modes are the calls that it has for single jobs. A single submitter uses the first.
	modes []submitMode
	// worker has the interpreter's arguments if the system has a worker command. The number of handlers follows them.
	worker []string
	// unfinished is a query for the number of stored jobs that are not completed. A broker's database needs none.
	unfinished string
}

// taskSystems has each variant of waggle before its peers.
var taskSystems = []taskSystem{
	{
		name: waggleProcesses, taskClass: inChildProcesses, module: "on_waggle", backend: onBroker,
		modes:  []submitMode{blockingCalls, asyncCalls},
		worker: []string{"-m", "waggle.tasks", "on_waggle:app", "--processes"},
	},
	{
		name: celery, taskClass: inChildProcesses, module: "on_celery", backend: onRedis,
		modes: []submitMode{blockingCalls},
		worker: []string{
			"-m", "celery", "--quiet", "--app", "on_celery", "worker", "--pool", "prefork",
			"--without-gossip", "--without-mingle", "--without-heartbeat", "--concurrency",
		},
		unfinished: `return redis.call("llen", "celery") + redis.call("hlen", "unacked")`,
	},
	{
		name: waggleThreads, taskClass: inPythonProcess, module: "on_waggle", backend: onBroker,
		modes:  []submitMode{blockingCalls, asyncCalls},
		worker: []string{"-m", "waggle.tasks", "on_waggle:app", "--processes", "0", "--concurrency"},
	},
	{
		name: pgQueuer, taskClass: inPythonProcess, module: "on_pgqueuer", backend: onPostgres,
		modes:      []submitMode{asyncCalls},
		unfinished: `select count(*) from pgqueuer`,
	},
	{
		name: waggleOnNode, taskClass: inNodeProcess, module: "waggle", backend: onBroker,
		modes: []submitMode{asyncCalls},
	},
	{
		name: bullMQ, taskClass: inNodeProcess, module: "bullmq", backend: onRedis,
		modes:      []submitMode{asyncCalls},
		unfinished: `return redis.call("llen", "bull:bench:wait") + redis.call("llen", "bull:bench:active")`,
	},
	{
		name: graphile, taskClass: inNodeProcess, module: "graphile", backend: onPostgres,
		modes:      []submitMode{asyncCalls},
		unfinished: `select count(*) from graphile_worker.jobs`,
	},
}

func (s taskSystem) senderCommand(url string) *exec.Cmd {
	return s.command(url, s.language.main, s.module, "sender")
}

func (s taskSystem) workerCommand(url string) *exec.Cmd {
	arguments := s.worker
	if arguments == nil {
		arguments = []string{s.language.main, s.module, "worker"}
	}

	command := s.command(url, arguments...)
	command.Args = append(command.Args, strconv.Itoa(s.handlers))
	return command
}

// command passes the URL in a variable, because a worker command imports the module without arguments.
func (s taskSystem) command(url string, arguments ...string) *exec.Cmd {
	command := clientCommand(s.language.folder, s.language.program, arguments...)
	command.Env = append(command.Env, "BENCH_URL="+url)
	return command
}
