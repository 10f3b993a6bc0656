package repotest_test

import (
	"log"
	"os"
	"testing"

	"waggle/cli"
)

const (
	// asProgram makes the test binary act as waggle, so that documented commands run without a second build.
	asProgram = "DOCS_TEST_AS_PROGRAM"
	// programVersion passes the content of version.txt to that process.
	programVersion = "DOCS_TEST_VERSION"
)

var buildVersion string

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		os.Exit(cli.Main(os.Getenv(programVersion)))
	}
	if err := enterRepository(); err != nil {
		log.Fatal(err)
	}
	os.Exit(m.Run())
}

func enterRepository() error {
	if err := os.Chdir("../.."); err != nil {
		return err
	}
	version, err := os.ReadFile("version.txt")
	if err != nil {
		return err
	}
	buildVersion = string(version)
	return os.Setenv(programVersion, buildVersion)
}
