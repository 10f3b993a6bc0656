package doctor

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"

	"waggle/node"
)

// brokerVariable makes this test binary a broker, on the database that it names, so that a test can kill one.
const brokerVariable = "WAGGLE_DOCTOR_TEST_BROKER"

func TestMain(m *testing.M) {
	if database := os.Getenv(brokerVariable); database != "" {
		if err := runBroker(os.Args[1], database); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	// The library asks a peer that was killed for some seconds more, and does not wait for that when it ends.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"))
}

// runBroker says its URL and lives until standard input ends.
func runBroker(name, database string) error {
	n, err := node.New(brokerConfig(name, database), zap.NewNop())
	if err != nil {
		return err
	}
	if err := n.Start(context.Background()); err != nil {
		return err
	}
	fmt.Println(n.URL())
	_, err = io.Copy(io.Discard, os.Stdin)
	return err
}

// startProcess starts a broker as a process of its own, and returns its URL. It is killed at the end of the test.
func startProcess(t *testing.T, name, database string) (process *os.Process, url string) {
	t.Helper()
	command := exec.Command(os.Args[0], name)
	command.Env = append(os.Environ(), brokerVariable+"="+database)
	command.Stderr = os.Stderr
	stdin, err := command.StdinPipe()
	require.NoError(t, err)
	stdout, err := command.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, command.Start())
	t.Cleanup(func() {
		_ = stdin.Close()
		_ = command.Process.Kill()
		_ = command.Wait() // it was killed
	})
	url, err = bufio.NewReader(stdout).ReadString('\n')
	require.NoError(t, err, "the broker did not start")
	return command.Process, strings.TrimSpace(url)
}
