package apidoc

// schemas returns the objects that the operations use. They allow further properties, because later
// versions add fields.
func (g *generator) schemas() (out object) {
	for _, name := range sortedKeys(g.types.used) {
		t := g.types.used[name]
		var properties object
		var required []string
		for _, f := range t.fields {
			properties = properties.with(f.name, extensible(schemaOf(f.shape)).with("description", f.description))
			if !f.optional {
				required = append(required, f.name)
			}
		}
		out = out.with(name, append(object{{"description", t.description}}, objectSchema(properties, required)...))
	}
	return out
}

func objectSchema(properties object, required []string) object {
	out := object{{"type", "object"}}
	if required != nil {
		out = out.with("required", required)
	}
	return out.with("properties", properties)
}

func schemaOf(s shape) object {
	var out object
	switch {
	case s.choices != nil:
		out = object{{"anyOf", []object{schemaOf(s.choices[0]), schemaOf(s.choices[1])}}}
	case s.object != nil:
		out = object{{"$ref", "#/components/schemas/" + s.object.name}}
	case s.kind == "":
		return object{{"nullable", true}}
	case s.kind == "array":
		out = object{{"type", "array"}, {"items", schemaOf(*s.element)}}
	case s.kind == "object":
		out = object{{"type", "object"}, {"additionalProperties", schemaOf(*s.element)}}
	case s.format != "":
		out = object{{"type", s.kind}, {"format", s.format}}
	default:
		out = object{{"type", s.kind}}
	}
	if s.nullable {
		return extensible(out).with("nullable", true)
	}
	return out
}

// extensible wraps a reference, because OpenAPI 3.0 ignores the members beside one.
func extensible(schema object) object {
	if schema[0].name == "$ref" {
		return object{{"allOf", []object{schema}}}
	}
	return schema
}
