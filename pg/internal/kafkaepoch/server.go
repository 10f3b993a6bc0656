package kafkaepoch

import "waggle/pg/internal/lineage"

// Identity is what a connection reports about its server. The values are only compared.
type Identity struct {
	// System is the system identifier, which a server shares with its standbys and physical backups.
	System string `json:"system"`
	// Timeline is the WAL timeline. It is empty if the role cannot call the WAL functions.
	Timeline string `json:"timeline"`
	// Statistics is the time of the last statistics reset. A crash causes one.
	Statistics string `json:"statistics"`
	// Start changes with every restart and, if there is a Timeline, with every crash recovery.
	Start string `json:"start"`
	// Copy tells a restored dump from its original on the same server.
	lineage.Copy
}

// Server is a copy of the installation on a running server, as the table stores it.
type Server struct {
	Identity
	// Postmaster is the start time of the server's main process.
	Postmaster string `json:"postmaster"`
}

// continues reports whether s is known to have everything that could be read from the earlier server.
func (s Server) continues(earlier Server) bool {
	if s.System != earlier.System || s.Copy != earlier.Copy {
		return false
	}

	// Without the WAL functions, every restart and statistics reset may hide a loss. Brokers whose roles differ in
	// that respect must still agree, or each new connection would begin an epoch.
	if s.Timeline == "" || earlier.Timeline == "" {
		return s.Postmaster == earlier.Postmaster && s.Statistics == earlier.Statistics
	}

	crashed := s.Statistics != earlier.Statistics && s.Start != earlier.Start
	return s.Timeline == earlier.Timeline && !crashed
}

// refines reports whether s should replace the stored description of the same history. Otherwise a clean restart and
// a later statistics reset would add up to a crash.
func (s Server) refines(stored Server) bool { return s.Timeline != "" && s != stored }
