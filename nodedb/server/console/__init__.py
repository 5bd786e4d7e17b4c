"""The web console: pages at the HTTP port that show the cluster and act on it through SQL.

``console.Console`` holds the routes, and ``static`` the pages. A ``Visitor`` signs in by SCRAM
(``sign_in``). A page consists of ``sections``, each of them one SQL statement that a
``ConsoleClient`` runs inside the node; ``feed`` caches the answers and ``streams`` sends them to
the browser.

The console has no privileges of its own. Sections, actions and typed queries run as the visitor's
role, so a visitor can see and do only what SQL allows that role.
"""
