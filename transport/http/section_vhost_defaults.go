package http

import "github.com/triagemq/triagemq/fsm"

// defaultsSection is the key of the defaults in a definitions file.
const defaultsSection = "vhost_defaults"

func exportDefaults(e *exporter) []object { return e.defaultsObjects(e.vhostNames()) }

func (in *importer) defaultsName(item fields) string { return "defaults" + in.vhostSuffix(item) }

func (in *importer) importDefaults(_ string, item fields) error {
	vhost, err := in.vhostOf(item)
	if err != nil {
		return err
	}
	c, err := parseDefaults(vhost, item)
	if err != nil {
		return err
	}
	return in.submitDefaults(c)
}

func storedDefaults(s *fsm.State, vhost string, _ fields) object {
	if encoded := s.VHostDefaults(vhost); encoded != nil {
		return tableJSON(encoded)
	}
	return nil
}
