# Runs ActiveRecord's queries, and prints their statements.

require "active_record"
require "json"

ActiveRecord::Base.establish_connection(
  adapter: "postgresql", database: ENV.fetch("PGDATABASE"), prepared_statements: false
)

# Prints the statements that a block sends, and undoes what they write.
def topic(name)
  show = ->(*, sent) { puts JSON.generate([name, sent[:sql]]) unless sent[:name] == "SCHEMA" }
  ActiveRecord::Base.transaction do
    ActiveSupport::Notifications.subscribed(show, "sql.active_record") { yield }
    raise ActiveRecord::Rollback
  end
end

%w[models plain nested writing].each { |name| require_relative name }
