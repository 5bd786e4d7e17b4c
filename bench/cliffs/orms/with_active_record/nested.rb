# ActiveRecord queries with sub-queries, some of them built with Arel.

topic :subqueries do
  Order.where(customer: Customer.friends).load
  Order.where(customer: Customer.active.where(email: EMAIL)).newest.first
  Order.where(id: Item.where(product: Product.where(category_id: 66)).select(:order_id)).load
  Order.where(id: Job.where(worker: "w3").select(:order_id)).joins(:customer).pluck(:email)
  Order.where(customer: Customer.active).where(id: Item.where(product: 66).select(:order_id)).load
  Order.pending.where.not(customer: Customer.friends).load
  Order.where(id: Order.where(customer_id: [6, 66]).group(:customer_id).select("max(id)")).load
  Order.where(customer: Customer.active).newest.limit(10).load
  Customer.where(id: Order.pending.select(:customer_id)).count
  Customer.where(id: Order.newest.limit(5).select(:customer_id)).load
  Customer.where(referrer: Customer.where(referrer: Customer.where(id: 6))).load
  Product.where(id: Review.where(customer_id: 66).select(:product_id).distinct).load
  Item.where(order: Order.joins(:customer).where(customers: { email: EMAIL })).sum(:quantity)
  Review.where(product: Product.where.not(retired_at: nil)).load
end

topic :exists do
  its_orders = Order.where(Order.arel_table[:customer_id].eq(Customer.arel_table[:id]))
  its_items = Item.where("items.order_id = orders.id")
  Customer.where(its_orders.pending.arel.exists).load
  Customer.friends.where.not(its_orders.arel.exists).load
  Customer.where(its_orders.joins(:items).where(items: { product_id: 66 }).arel.exists).load
  Customer.where(its_orders.where(coupon: "SAVE6").select(1).limit(1).arel.exists).load
  Customer.active.where(its_orders.arel.exists).order(:created_at).limit(10).load
  Order.where("EXISTS (?)", its_items.where(product_id: [6, 66]).select(1)).load
  Order.joins(:jobs).where("EXISTS (?)", its_items.where(product_id: 66).select(1)).load
  Order.pending.where("NOT EXISTS (?)", its_items.where(quantity: 5).select(1)).load
  Order.where(customer_id: 66).select(:id, "(#{its_items.select('count(*)').to_sql}) n").load
end

topic :derived_tables do
  Order.from(Order.where(status: "shipped"), :orders).where(customer_id: 66).load
  Order.from(Order.newest, :orders).newest.limit(10).load
  Order.from(Order.newest.limit(20), :orders).joins(:customer).pluck(:number, :email)
  latest = Order.select("DISTINCT ON (customer_id) *").order(:customer_id).newest
  Order.from(latest, :orders).where(customer_id: 66).load
  place = "rank() OVER (PARTITION BY product_id ORDER BY created_at DESC) AS place"
  Review.from(Review.select("*", place), :reviews).where(product_id: 66).where("place < 3").load
  either = Order.pending.arel.union(Order.where(customer_id: 66).arel)
  Order.from(Order.arel_table.create_table_alias(either, :orders)).newest.limit(5).load
  last = Order.where("orders.customer_id = customers.id").newest.limit(1).to_sql
  Customer.friends.joins("LEFT JOIN LATERAL (#{last}) latest ON true").pluck("latest.number")
  counts = Review.group(:product_id).select(:product_id, "count(*) AS n").to_sql
  Product.joins("JOIN (#{counts}) c ON c.product_id = products.id").where(id: 66).pluck("c.n")
end
