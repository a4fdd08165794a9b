package schema

// Table is a JSON object with any fields, such as the arguments of a queue. The server stores an
// ordered object in it, and a client decodes a map.
type Table = any

// Page is one page of a list. A list has this form if the request has the parameter `page`.
type Page[T any] struct {
	FilteredCount int `json:"filtered_count"` // the number of items that match the filters
	ItemCount     int `json:"item_count"`     // the number of items on this page
	Items         []T `json:"items"`          // the items on this page
	Page          int `json:"page"`           // the number of this page, starting at 1
	PageCount     int `json:"page_count"`     // the number of pages
	PageSize      int `json:"page_size"`      // the maximum number of items on a page
	TotalCount    int `json:"total_count"`    // the number of items without the filters
}

// FindingPage is one page of the findings.
type FindingPage struct {
	Page[Finding]
	Counts []FindingCount `json:"counts"` // the selected findings by code and severity
	Kinds  []FindingKind  `json:"kinds"`  // every kind of object that can have findings
}
