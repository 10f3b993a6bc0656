package main

import (
	"fmt"

	"github.com/prometheus/procfs"
)

// treeMemory returns the megabytes of a process and its descendants. It adds their proportional set sizes, so that a
// page that they share counts once.
func treeMemory(pid int) (float64, error) {
	processes, err := procfs.AllProcs()
	if err != nil {
		return 0, fmt.Errorf("list the processes: %w", err)
	}

	children := map[int][]int{}
	for _, process := range processes {
		// The error means that the process has ended.
		if stat, err := process.Stat(); err == nil {
			children[stat.PPID] = append(children[stat.PPID], stat.PID)
		}
	}

	var total uint64
	for tree := []int{pid}; len(tree) > 0; tree = append(tree[1:], children[tree[0]]...) {
		process, err := procfs.NewProc(tree[0])
		if err != nil {
			return 0, err
		}
		memory, err := process.ProcSMapsRollup()
		if err != nil {
			return 0, err
		}
		total += memory.Pss
	}
	return float64(total) / 1e6, nil
}
