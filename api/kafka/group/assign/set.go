package assign

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"

	"github.com/google/uuid"
)

// Topic identifies a topic. One that is deleted and created again keeps its name, and gets another ID.
type Topic struct {
	// Name is the name of the queue.
	Name string `json:"name"`
	// ID is what clients know it by.
	ID uuid.UUID `json:"id"`
}

// Partition is one partition of a topic.
type Partition struct {
	Topic
	// Number counts from 0.
	Number int32
}

// Share is some partitions of one topic.
type Share struct {
	Topic
	// Numbers are those of the partitions.
	Numbers []int32 `json:"numbers"`
}

// Set is some partitions, sorted by topic ID and number. Its methods never change it, and ignore the names of topics.
type Set []Partition

// SetOf returns the distinct partitions of the shares. The result is not nil.
func SetOf(shares ...Share) Set {
	s := Set{}
	for _, share := range shares {
		for _, number := range share.Numbers {
			s = append(s, Partition{Topic: share.Topic, Number: number})
		}
	}
	slices.SortFunc(s, compare)
	return slices.CompactFunc(s, func(a, b Partition) bool { return compare(a, b) == 0 })
}

func compare(a, b Partition) int {
	return cmp.Or(bytes.Compare(a.ID[:], b.ID[:]), cmp.Compare(a.Number, b.Number))
}

// Has reports whether the set contains a partition.
func (s Set) Has(p Partition) bool {
	_, found := slices.BinarySearchFunc(s, p, compare)
	return found
}

// Equal reports whether both sets have the same partitions.
func (s Set) Equal(other Set) bool { return slices.CompareFunc(s, other, compare) == 0 }

// Without returns the partitions that the other set lacks.
func (s Set) Without(other Set) Set { return slices.DeleteFunc(slices.Clone(s), other.Has) }

// Shares returns the partitions by topic.
func (s Set) Shares() []Share {
	var shares []Share
	for i, p := range s {
		if i == 0 || p.ID != s[i-1].ID {
			shares = append(shares, Share{Topic: p.Topic})
		}
		last := &shares[len(shares)-1]
		last.Numbers = append(last.Numbers, p.Number)
	}
	return shares
}

// MarshalJSON encodes the set's shares.
func (s Set) MarshalJSON() ([]byte, error) { return json.Marshal(s.Shares()) }

// UnmarshalJSON decodes the result of MarshalJSON.
func (s *Set) UnmarshalJSON(text []byte) error {
	var shares []Share
	err := json.Unmarshal(text, &shares)
	*s = SetOf(shares...)
	return err
}
