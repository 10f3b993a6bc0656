// Command apilist prints the exported API of the Go module in the working directory, or compares it with a release.
//
//	apilist ./broker            print one line for each name, field, method and comparable type
//	apilist -since DIR ./...    print the entries of the module in DIR that have been removed or changed
//
// A type in an internal package is named by its public alias, so moving a type behind an alias changes nothing. Nor do
// private fields, unless they make a type incomparable, or the names of parameters. An internal type without an alias
// is named by the last element of its package's path, and its members are listed only if it is in broker/internal.
//
// The exit status is 0 even if there are changes: deploy/release/check-api.sh decides which of them are allowed.
package main

import (
	"flag"
	"fmt"
	"log"
	"maps"
	"slices"
)

func main() {
	since := flag.String("since", "", "compare with the module in this `folder`")
	flag.Parse()
	log.SetFlags(0)

	if err := run(*since, flag.Args()); err != nil {
		log.Fatal(err)
	}
}

func run(since string, patterns []string) error {
	current, err := load(".", patterns)
	if err != nil {
		return err
	}
	if since == "" {
		printEntries(list(current, nil))
		return nil
	}

	earlier, err := load(since, patterns)
	if err != nil {
		return err
	}
	released := list(earlier, nil)
	printEntries(changes(released, list(current, released)))
	return nil
}

// changes describes the released entries that differ now. New entries are compatible.
func changes(released, current entries) entries {
	changed := entries{}
	for name, before := range released {
		after, exists := current[name]
		if !exists {
			changed[name] = "removed"
		} else if after != before {
			changed[name] = "changed from " + before + " to " + after
		}
	}
	return changed
}

func printEntries(all entries) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		fmt.Printf("%s: %s\n", name, all[name])
	}
}
