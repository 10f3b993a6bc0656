// Package topicpattern matches topics against the patterns of outbox routes and group filters. In a pattern, * stands
// for text without dots and ** for any text.
package topicpattern

import "strings"

// Header is the message header that carries a topic.
const Header = "waggle-topic"

// Set is a list of patterns. It is safe for concurrent use.
//
// It is a shift-and automaton, so no pattern makes it backtrack. Each pattern has a start state and one state for each
// literal byte, and a wildcard lets the state before it stay active. A topic's byte costs one step per 64 states.
type Set struct {
	blocks []block
}

// block has one bit for each of 64 states.
type block struct {
	start, final uint64
	// staysOnDot has the states before **, and staysOnOther those before * or **.
	staysOnDot, staysOnOther uint64
	// enters has the states that each byte leads to.
	enters [256]uint64
}

// Compile returns the set of the patterns. Every text is a valid pattern.
func Compile(patterns ...string) *Set {
	s := &Set{}
	states := 0
	addState := func() (*block, uint64) {
		if states%64 == 0 {
			s.blocks = append(s.blocks, block{})
		}
		bit := uint64(1) << (states % 64)
		states++
		return &s.blocks[len(s.blocks)-1], bit
	}

	for _, pattern := range patterns {
		pattern = strings.ToValidUTF8(pattern, "")
		current, bit := addState()
		current.start |= bit

		for i := range len(pattern) {
			switch {
			case pattern[i] != '*':
				current, bit = addState()
				current.enters[pattern[i]] |= bit
			case i > 0 && pattern[i-1] == '*':
				current.staysOnDot |= bit
			default:
				current.staysOnOther |= bit
			}
		}
		current.final |= bit
	}
	return s
}

// MatchString is Match for a string.
func (s *Set) MatchString(topic string) bool { return s.Match([]byte(topic)) }

// Match reports whether one of the patterns matches the whole topic.
func (s *Set) Match(topic []byte) bool {
	active := make([]uint64, 0, 16)
	for i := range s.blocks {
		active = append(active, s.blocks[i].start)
	}

	for _, c := range topic {
		if !s.step(active, c) {
			return false
		}
	}

	for i := range s.blocks {
		if active[i]&s.blocks[i].final != 0 {
			return true
		}
	}
	return false
}

// step advances the active states by one byte, and reports whether any is left.
func (s *Set) step(active []uint64, c byte) bool {
	var carry, left uint64
	for i, states := range active {
		b := &s.blocks[i]
		stays := b.staysOnOther
		if c == '.' {
			stays = b.staysOnDot
		}

		active[i] = (states<<1|carry)&b.enters[c] | states&stays
		carry = states >> 63
		left |= active[i]
	}
	return left != 0
}
