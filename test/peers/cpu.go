package main

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// ticksPerSecond is USER_HZ, in which the kernel reports processor time to programs on every Linux.
const ticksPerSecond = 100

// headroom is never used: with it the heap may grow by 128 MB between two collections, as a broker of waggle has it. River, NATS's server
// and all clients run in this process, and would be dearer by what it collects for the sake of a few megabytes.
var headroom = make([]byte, 128<<20)

// ownTime is the processor time of this process.
func ownTime() time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		return 0
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// processesTime is that of processes and all below them, those that have ended included.
func processesTime(pids []int) time.Duration {
	// A child that ends during a scan may be counted neither by itself nor in its parent, so scan until none has.
	_, before := scanFamilies(pids)
	for {
		sum, members := scanFamilies(pids)
		ended := slices.ContainsFunc(before, func(pid int) bool { return !slices.Contains(members, pid) })
		if !ended {
			return sum
		}
		before = members
	}
}

// scanFamilies returns the processes and their descendants, with their total time.
func scanFamilies(pids []int) (sum time.Duration, members []int) {
	stats := readProcesses()
	var add func(pid int)
	add = func(pid int) {
		sum += stats[pid].time
		members = append(members, pid)
		for child, s := range stats {
			if s.parent == pid {
				add(child)
			}
		}
	}
	for _, pid := range pids {
		add(pid)
	}
	return sum, members
}

type stat struct {
	parent int
	time   time.Duration
}

func readProcesses() map[int]stat {
	all := map[int]stat{}
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return all
	}
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		content, err := os.ReadFile(filepath.Join("/proc", entry.Name(), "stat"))
		if err != nil {
			continue
		}
		// The name in parentheses may hold anything: counting starts behind the last one.
		_, after, _ := strings.Cut(string(content[strings.LastIndexByte(string(content), ')'):]), " ")
		fields := strings.Fields(after)
		if len(fields) < 15 {
			continue
		}
		s := stat{}
		s.parent, _ = strconv.Atoi(fields[1])
		own, err := processClock(pid)
		if err != nil {
			own = sumTicks(fields[11:13])
		}
		s.time = own + sumTicks(fields[13:15]) // the latter is that of children that have ended
		all[pid] = s
	}
	return all
}

func sumTicks(fields []string) (sum time.Duration) {
	for _, field := range fields {
		ticks, _ := strconv.ParseInt(field, 10, 64)
		sum += time.Duration(ticks) * time.Second / ticksPerSecond
	}
	return sum
}

// processClock reads a process's CPU clock. /proc rounds down to 10 ms, which is too coarse for a short measurement
// of many PostgreSQL backends.
func processClock(pid int) (time.Duration, error) {
	clock := int32(^pid<<3 | 2) // the ID that clock_getcpuclockid(3) returns on Linux

	var spent unix.Timespec
	if err := unix.ClockGettime(clock, &spent); err != nil {
		return 0, err
	}
	return time.Duration(spent.Nano()), nil
}
