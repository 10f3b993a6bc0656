// Package repotest tests the repository as a whole: import rules, documentation, log codes, alert rules and deployment
// scripts. Its tests run with the repository root as their working directory.
package repotest
