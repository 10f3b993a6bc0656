package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
)

const (
	// slowTestReason is in the message of longtest.SkipIfShort.
	slowTestReason = "slow test: run"
	// nothingSelected ends the output of a package if -run matches no whole name. A test may have passed all the same,
	// without any of its subtests.
	nothingSelected = "testing: warning: no tests to run\n"
)

// tally counts the innermost tests: a test with subtests counts only if it fails while they do not.
type tally struct {
	passed, failed, skipped int
	// slow counts the tests that -short has skipped, and withSlow lists their packages.
	slow     int
	withSlow packageList
}

// event is a line of `go test -json`.
type event struct {
	Action, Package, Test, Output string
}

// testName names a test. Its test is empty for the package as a whole.
type testName struct{ folder, test string }

func (n testName) parent() testName {
	end := max(strings.LastIndexByte(n.test, '/'), 0)
	return testName{n.folder, n.test[:end]}
}

func (t *tally) addFile(name string) (failed []string, err error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, fmt.Errorf("read the test events: %w", err)
	}
	defer func() { _ = file.Close() }()
	return t.add(file)
}

// add counts the events, and returns the innermost tests that failed. A package that fails without a failed test, as
// after a timeout or a compiler error, is among them.
func (t *tally) add(events io.Reader) (failed []string, err error) {
	hasChild := map[testName]bool{}
	hasFailedChild := map[testName]bool{}
	passedIn := map[string]int{}
	decoder := json.NewDecoder(events)
	for {
		var e event
		err := decoder.Decode(&e)
		if errors.Is(err, io.EOF) {
			return failed, nil
		}
		if err != nil {
			return failed, fmt.Errorf("read the test events: %w", err)
		}

		name := testName{folderOf(e.Package), e.Test}
		isLeaf := e.Test != "" && !hasChild[name]
		switch {
		case e.Action == "run":
			for above := name; above.test != ""; above = above.parent() {
				hasChild[above.parent()] = true
			}
		case e.Action == "output" && strings.Contains(e.Output, slowTestReason):
			t.slow++
			if !slices.Contains(t.withSlow, name.folder) {
				t.withSlow = append(t.withSlow, name.folder)
			}
		case e.Action == "output" && e.Output == nothingSelected:
			t.passed -= passedIn[name.folder]
		case e.Action == "pass" && isLeaf:
			t.passed++
			passedIn[name.folder]++
		case e.Action == "skip" && isLeaf:
			t.skipped++
		case e.Action == "fail" && !hasFailedChild[name]:
			t.failed++
			failed = append(failed, strings.TrimSpace(name.folder+" "+name.test))
			for above := name; above.test != ""; above = above.parent() {
				hasFailedChild[above.parent()] = true
			}
		}
	}
}
