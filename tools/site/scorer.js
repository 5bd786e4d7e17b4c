// Sphinx's default weights, and a rule that ranks decision records below the manual's own pages.
var Scorer = {
  score: ([page, , , , score]) => (page.startsWith("docs/adr/") ? score - 100 : score),
  objNameMatch: 11,
  objPartialMatch: 6,
  objPrio: {},
  objPrioDefault: 0,
  title: 15,
  partialTitle: 7,
  term: 5,
  partialTerm: 2,
};
