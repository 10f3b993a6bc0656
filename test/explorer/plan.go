package explorer

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// plan is everything that a round does. Its text form can be read, edited and played:
//
//	cluster 2 mesh-off
//	  4 kill leader @1
//	sequence key
//	  1 flow reject @2
//	  6 replay group @1
//
// A step has its tick, its row, a variant if the row has any, and the broker that it goes to.
type plan struct {
	brokers int
	options []*row
	faults  []step
	scripts []script
}

// script is the plan of one sequence.
type script struct {
	consumer *row
	steps    []step
}

type step struct {
	tick    int
	row     *row
	variant string
	// broker counts from 0, and from 1 in the text form.
	broker int
}

func (s step) String() string {
	return fmt.Sprintf("%d %s @%d", s.tick, strings.TrimSpace(s.row.name+" "+s.variant), s.broker+1)
}

func (s script) String() string { return "sequence " + s.consumer.name + "\n" + linesOf(s.steps) }

// uses reports whether the script has a row, as its consumer, in a step or as a handler.
func (s script) uses(name string) bool {
	return s.consumer.name == name ||
		slices.ContainsFunc(s.steps, func(st step) bool { return st.row.name == name || st.variant == name })
}

func (p plan) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "cluster %d", p.brokers)
	for _, option := range p.options {
		text.WriteString(" " + option.name)
	}
	text.WriteString("\n" + linesOf(p.faults))

	for _, s := range p.scripts {
		text.WriteString(s.String())
	}
	return text.String()
}

func linesOf(steps []step) string {
	var text strings.Builder
	for _, s := range steps {
		fmt.Fprintf(&text, "  %s\n", s)
	}
	return text.String()
}

// clusterWide returns the rows that apply to all sequences.
func (p plan) clusterWide() []*row {
	rows := slices.Clone(p.options)
	for _, fault := range p.faults {
		rows = append(rows, fault.row)
	}
	return rows
}

// parsePlan reverses plan.String. It ignores what follows a #.
func parsePlan(text string) (plan, error) {
	var p plan
	for index, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		if err := p.addLine(words); err != nil {
			return plan{}, fmt.Errorf("line %d: %w", index+1, err)
		}
	}
	if len(p.scripts) == 0 {
		return plan{}, fmt.Errorf("the plan has no sequence; add a line such as %q", "sequence key")
	}
	return p, nil
}

func (p *plan) addLine(words []string) error {
	if len(words) < 2 || (p.brokers == 0) != (words[0] == "cluster") {
		return fmt.Errorf("expected %q as the first line, and then %q or steps such as %q",
			"cluster 3", "sequence key", "1 push fail @1")
	}

	switch words[0] {
	case "cluster":
		return p.addCluster(words[1], words[2:])
	case "sequence":
		consumer, err := lookUp(consumerRows, words[1])
		p.scripts = append(p.scripts, script{consumer: consumer})
		return err
	}

	if len(p.scripts) == 0 {
		fault, err := parseStep(faultRows, words, p.brokers)
		p.faults = append(p.faults, fault)
		return err
	}
	last := &p.scripts[len(p.scripts)-1]
	next, err := parseStep(slices.Concat(workRows, adminRows), words, p.brokers)
	if err != nil {
		return err
	}
	if !suits(last.consumer, next.row) {
		return fmt.Errorf("%s does not suit the consumer %s; use another one", next.row.name, last.consumer.name)
	}
	last.steps = append(last.steps, next)
	return nil
}

func (p *plan) addCluster(count string, options []string) (err error) {
	p.brokers, err = parseBetween("the number of brokers", count, 1, maxBrokers)
	if err != nil {
		return err
	}
	for _, name := range options {
		option, err := lookUp(clusterRows, name)
		if err != nil {
			return err
		}
		p.options = append(p.options, option)
	}
	return nil
}

func parseStep(table []*row, words []string, brokers int) (s step, err error) {
	s.tick, err = parseBetween("the tick", words[0], 0, ticks-1)
	if err != nil {
		return s, err
	}
	s.row, err = lookUp(table, words[1])
	if err != nil {
		return s, err
	}

	for _, word := range words[2:] {
		number, isBroker := strings.CutPrefix(word, "@")
		if !isBroker {
			s.variant = word
			continue
		}
		broker, err := parseBetween("the broker", number, 1, brokers)
		if err != nil {
			return s, err
		}
		s.broker = broker - 1
	}

	variants := variantsOf(s.row)
	if !slices.Contains(variants, s.variant) {
		return s, fmt.Errorf("%s has no variant %q; use one of %q", s.row.name, s.variant, variants)
	}
	return s, nil
}

// variantsOf never returns an empty list.
func variantsOf(r *row) []string {
	switch {
	case slices.Contains(workRows, r):
		return namesOf(handlerRows)
	case len(r.variants) == 0:
		return []string{""}
	}
	return r.variants
}

func namesOf(table []*row) []string {
	names := make([]string, len(table))
	for i, r := range table {
		names[i] = r.name
	}
	return names
}

func lookUp(table []*row, name string) (*row, error) {
	found := named(table, name)
	if found == nil {
		return nil, fmt.Errorf("%q is not known here; use one of %s", name, strings.Join(namesOf(table), ", "))
	}
	return found, nil
}

func parseBetween(what, text string, low, high int) (int, error) {
	number, err := strconv.Atoi(text)
	if err != nil || number < low || number > high {
		return 0, fmt.Errorf("%s must be between %d and %d, not %q", what, low, high, text)
	}
	return number, nil
}
