package javatest

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gofrs/flock"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

// KafkaModule is the module with Apache Kafka's broker, tools, clients and Streams.
const KafkaModule = "kafka"

// Timeout bounds a wait for a Java program. It allows for slow starts and for Kafka's default session timeouts.
const Timeout = 4 * time.Minute

// Require skips the test unless `make test-kafka-java` runs it.
func Require(t testing.TB) {
	t.Helper()
	if os.Getenv("WAGGLE_TEST_KAFKA_JAVA") == "" {
		t.Skip("needs a JVM: run `make test-kafka-java`")
	}
}

// Build brings a module up to date and returns its output folder, which contains lib and classes.
func Build(t testing.TB, module string) string {
	t.Helper()
	Require(t)
	folder := testkit.Path(t, "bin/kafka-java/"+module)
	require.NoError(t, os.MkdirAll(folder, 0o755))

	lock := flock.New(filepath.Join(folder, "lock"))
	require.NoError(t, lock.Lock())
	defer func() { _ = lock.Unlock() }()

	output, err := exec.Command(testkit.Path(t, "deploy/dev/ensure-kafka-java.sh"), module).CombinedOutput()
	require.NoError(t, err, "build the module %s:\n%s", module, output)
	return folder
}

// Program is a Java main class.
type Program struct {
	// Module is the folder of deploy/test/kafka-java that provides the class path.
	Module string
	// Class is the full name of the main class, or the path of a source file.
	Class string
	// Options are JVM options. They override the defaults: a heap of 512 MiB, and slf4j-simple at level warn.
	Options []string
	// Optimized keeps the JVM's optimizing compiler and uses G1, for benchmarks. The default starts faster.
	Optimized bool
}

// Start runs the program and kills it when the test ends. A failed test logs the end of its output.
func (p Program) Start(t testing.TB, arguments ...string) *Process {
	t.Helper()
	folder := Build(t, p.Module)
	defaults := []string{
		"-classpath", folder + "/classes:" + folder + "/lib/*",
		"-Xmx512m", "-XX:-UsePerfData", "-Djava.io.tmpdir=" + t.TempDir(),
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-Dorg.slf4j.simpleLogger.showDateTime=true",
	}
	tuning := []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xshare:auto"}
	if p.Optimized {
		tuning = []string{"-XX:+UseG1GC"}
	}
	command := slices.Concat(defaults, tuning, p.Options, []string{p.Class}, arguments)

	process := &Process{Output: testkit.NewLog(), class: p.Class}
	process.Process = testkit.StartProgram(t, "java", nil, process.Output, command...)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s %v printed:\n%s\nand logged:\n%s",
				p.Class, arguments, process.Output.Tail(10), process.Log.Tail(40))
		}
	})
	return process
}

// Run runs the program without input, requires it to succeed, and returns its standard output.
func (p Program) Run(t testing.TB, arguments ...string) string {
	t.Helper()
	return p.Start(t, arguments...).Finish(t)
}

// Process is a running JVM. Its Log has the standard error, and Kill ends it as a crash would.
type Process struct {
	*testkit.Process
	// Output receives standard output.
	Output *testkit.Log

	class string
}

// Await waits until standard output or standard error contains the text.
func (p *Process) Await(t testing.TB, text string) {
	t.Helper()
	p.Until(t, "it prints "+text, func() bool {
		return strings.Contains(p.Output.String(), text) || strings.Contains(p.Log.String(), text)
	})
}

// Until polls until the condition holds. It fails the test if the process ends first, or after Timeout.
func (p *Process) Until(t testing.TB, what string, holds func() bool) {
	t.Helper()
	deadline := time.After(Timeout)
	for !holds() {
		select {
		case <-p.Done:
			require.True(t, holds(), "%s ended while the test waited until %s", p.class, what)
			return
		case <-deadline:
			t.Errorf("%s: timed out waiting until %s; it last printed:\n%s", p.class, what, p.Output.Tail(10))
			t.Fatalf("its threads:%s", p.threads(t))
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// threads makes the JVM print the stack of each thread, and returns that text.
func (p *Process) threads(t testing.TB) string {
	t.Helper()
	p.Signal(syscall.SIGQUIT)
	p.Output.Await(t, "JNI global refs")

	_, stacks, _ := strings.Cut(p.Output.String(), "Full thread dump")
	return stacks
}

// Finish closes standard input, waits for exit code 0, and returns the standard output.
func (p *Process) Finish(t testing.TB) string {
	t.Helper()
	_ = p.Stdin.Close() // already closed if the process has ended
	require.Zero(t, p.ExitCode(t, Timeout), "exit code of %s", p.class)
	return p.Output.String()
}

// Stop sends SIGTERM, which runs the shutdown hooks, and waits for the process to end.
func (p *Process) Stop(t testing.TB) {
	t.Helper()
	p.Signal(syscall.SIGTERM)
	p.ExitCode(t, Timeout)
}

// Properties writes lines of the form name=value to a temporary file and returns its path. Later lines override
// earlier ones.
func Properties(t testing.TB, lines ...string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "test.properties")
	require.NoError(t, os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	return path
}
