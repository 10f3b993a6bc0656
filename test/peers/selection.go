package main

import (
	"fmt"
	"iter"
	"slices"
	"strings"
)

// selectByName returns the items that a comma-separated list names, in the order of all. An empty list and "all"
// select every item. The kind is for the error.
func selectByName[T any](kind, list string, all []T, nameOf func(T) string) ([]T, error) {
	if list == "" || list == "all" {
		return all, nil
	}

	var known []string
	for _, item := range all {
		known = append(known, nameOf(item))
	}

	names := strings.Split(list, ",")
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("unknown %s %q; choose from %v", kind, name, known)
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(item T) bool { return !slices.Contains(names, nameOf(item)) }), nil
}

// turns yields each case once in each round, with the round's index. Each round begins with another case.
func turns[C any](rounds int, cases []C) iter.Seq2[int, C] {
	return func(yield func(int, C) bool) {
		for round := range rounds {
			for turn := range cases {
				if !yield(round, cases[(round+turn)%len(cases)]) {
					return
				}
			}
		}
	}
}
