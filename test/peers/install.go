package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"sync"
)

const (
	// These paths are relative to test/peers.
	pythonEnvironment = "../../bin/peers-python"
	pythonProgram     = pythonEnvironment + "/bin/python"
	nodeFolder        = "typescript"
)

// installing keeps parallel tests from installing into one folder at once.
var installing sync.Mutex

// installPythonPackages creates a virtual environment with python/requirements.txt, or brings it up to date. The SDK
// is linked into it, so that it is always that of this checkout.
func installPythonPackages(ctx context.Context) error {
	const requirements = "python/requirements.txt"

	err := installOnChange(ctx, pythonEnvironment, []string{requirements, "../../clients/python/pyproject.toml"},
		[]string{"python3", "-m", "venv", pythonEnvironment},
		[]string{pythonEnvironment + "/bin/pip", "install", "--disable-pip-version-check", "-r", requirements})
	if err != nil {
		return fmt.Errorf("install with Python 3.15 or later, in test/peers: %w", err)
	}
	return nil
}

// installNodePackages installs the packages of typescript/package-lock.json, and compiles the SDK of this checkout.
func installNodePackages(ctx context.Context) error {
	err := installOnChange(ctx, nodeFolder+"/node_modules", []string{nodeFolder + "/package-lock.json"},
		[]string{"npm", "--prefix", nodeFolder, "ci", "--ignore-scripts", "--no-audit", "--no-fund"})
	if err == nil {
		err = runCommand(ctx, "npm", "--prefix", "../../clients/typescript", "run", "prepare")
	}
	if err != nil {
		return fmt.Errorf("install with Node.js 26 or later, in test/peers: %w", err)
	}
	return nil
}

// installOnChange runs the commands that fill the folder, unless they have succeeded with the same manifest files.
func installOnChange(ctx context.Context, folder string, manifests []string, commands ...[]string) error {
	installing.Lock()
	defer installing.Unlock()

	var wanted []byte
	for _, manifest := range manifests {
		content, err := os.ReadFile(manifest)
		if err != nil {
			return err
		}
		wanted = append(wanted, content...)
	}

	stamp := folder + "/.installed"
	installed, err := os.ReadFile(stamp)
	if err == nil && bytes.Equal(installed, wanted) {
		return nil
	}

	for _, words := range commands {
		if err := runCommand(ctx, words...); err != nil {
			return err
		}
	}
	return os.WriteFile(stamp, wanted, 0o644)
}

func runCommand(ctx context.Context, words ...string) error {
	command := exec.CommandContext(ctx, words[0], words[1:]...)
	if output, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", command, err, output)
	}
	return nil
}
