package api

func (s *Server) ephemeralRoutes() []*route { return nil }
