// Package loadtest measures a broker process under bursts: a restart under waiting polls, and a flood beside a quiet
// caller. Its tests check the same paths without timing them.
//
//	go test -C test ./loadtest -run '^$' -bench . -benchtime 1x
//
// The flag -program measures another executable, such as an earlier release.
package loadtest
