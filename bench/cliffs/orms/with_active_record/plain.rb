# ActiveRecord queries that find, join, page, count and load related rows.

topic :finders do
  Customer.find(66)
  Customer.find([6, 66])
  Customer.find_by(email: EMAIL)
  Customer.where(email: EMAIL).where.not(id: 5).exists?
  Customer.where("upper(email) = upper(?)", EMAIL).first
  Customer.where(Customer.arel_table[:name].lower.eq("name 66")).load
  Customer.where("email LIKE ?", "user66%").order(:email).limit(5).load
  Customer.where(referrer_id: [66, nil], id: ..300).load
  Customer.active.where(country: %w[C6 C7], name: "Name 42").load
  Customer.friends.or(Customer.where(email: EMAIL)).load
  Order.where(placed_at: DAY).load
  Order.where(id: [1..3, 70..73]).load
  Order.where(id: [5, 6, 70..73]).pluck(:number)
  Order.where.not(id: 6..).load
  Order.pending.where.not(coupon: nil).load
  Order.pending.or(Order.where(placed_at: DAY)).where(total: 50..).load
  Order.where(customer_id: 66).where.not(status: %w[paid pending]).load
  Order.where(coupon: "SAVE6").newest.pick(:number)
  Order.where("number = :text OR coupon = :text", text: "N66").load
  Product.on_sale.where("tags @> ARRAY[?]::text[]", "tag66").load
  Product.where("details @> ?", { brand: "brand6" }.to_json).order(:price).load
  Product.where("details ->> 'ean' = ?", "E66").take
  Product.where(retired_at: ..MORNING).load
  Product.where("name ILIKE ?", "%uct 666%").load
end

topic :associations do
  customer, product, category = Customer.find(66), Product.find(66), Category.find(66)
  customer.orders.load
  customer.last_order
  customer.items.load
  customer.products.on_sale.load
  customer.products.exists?(sku: "SKU-130")
  customer.categories.distinct.load
  customer.referred_orders.newest.limit(5).load
  customer.referred.active.count
  customer.product_ids
  product.orders.newest.first
  product.buyers.load
  product.buyers.active.count
  product.reviews.order(created_at: :desc).limit(3).load
  category.reviews.average(:rating)
  category.children.order(:name).load
  Item.find(66).customer
end

topic :joins do
  Order.joins(:customer).where(customers: { email: EMAIL }).load
  Order.joins(:customer).merge(Customer.friends.active).load
  Order.joins(:customer).pending.where(customers: { country: "C6" }).load
  Order.joins(customer: :referrer).where(referrers_customers: { email: EMAIL }).load
  Order.joins(products: :category).where(categories: { parent_id: 66 }).distinct.load
  Order.joins(:items, :jobs).where(jobs: { worker: "w3" }).pluck("items.id")
  Order.pending.where.missing(:jobs).load
  Order.left_joins(:jobs).where(jobs: { state: "running" }).load
  Customer.friends.where.missing(:orders, :reviews).load
  Customer.joins(:orders).merge(Order.where(placed_at: DAY)).distinct.load
  Customer.joins(:reviews, :orders).where(reviews: { product_id: 66 }).distinct.pluck(:email)
  Customer.left_joins(orders: :items).where(email: EMAIL).pluck("orders.id", "items.id")
  Product.joins(:category).where(categories: { slug: %w[cat-6 cat-66] }).on_sale.load
  Product.joins(:orders).merge(Order.pending).distinct.load
  Product.joins(reviews: :customer).where("upper(customers.email) = upper(?)", EMAIL).load
  Review.joins(product: { category: :parent }).where(parents_categories: { slug: "cat-66" }).load
  Item.joins(:order, :product).where(orders: { customer_id: 66 }, products: { stock: 5.. }).load
  Item.joins(:customer).where(customers: { created_at: Time.utc(2022, 1, 2).. }, product: 66).load
  Category.joins(children: :products).where(slug: "cat-66").pluck("products.sku")
end

topic :eager_loading do
  Customer.friends.includes(:reviews, orders: { items: :product }).load
  Customer.friends.preload(:last_order, :referrer).load
  Customer.friends.eager_load(:orders).load
  Customer.friends.eager_load(:orders, :reviews).count
  Customer.eager_load(orders: :items).find_by(email: EMAIL)
  Customer.eager_load(:orders).order(:id).limit(5).pluck(:id)
  Customer.includes(:orders).where(orders: { coupon: "SAVE6" }).load
  Customer.includes(:reviews).where(reviews: { product_id: 66 }).exists?
  Order.eager_load(:customer).newest.limit(10).load
  Order.eager_load(:items).order(id: :desc).order("items.id").where(customer_id: 66).load
  Order.eager_load(:products).where(placed_at: DAY).load
  Order.includes(:products).where(products: { sku: "SKU-66" }).load
  Product.eager_load(:category, :reviews).where(price: 10..11).load
  Item.eager_load(order: :customer, product: :category).where(product_id: 66).load
  Job.eager_load(order: :customer).where(worker: "w3").load
  Category.eager_load(:parent, :children).where(slug: "cat-66").load
end

topic :pages do
  Order.first
  Order.last(5)
  Order.second_to_last
  Order.newest.limit(20).offset(40).load
  Order.where(status: "paid").order(:id).limit(20).load
  Order.where(status: %w[paid shipped]).newest.limit(20).load
  Order.where("(placed_at, id) < (?, ?)", MORNING, 66).newest.order(id: :desc).limit(20).load
  Order.joins(:customer).merge(Customer.active).newest.limit(20).load
  Order.where.not(coupon: nil).order(:coupon, :id).limit(5).load
  Order.find_in_batches(start: 7950, batch_size: 30) { nil }
  Order.pending.in_batches(of: 10) { |batch| batch.sum(:total) }
  Customer.order(Arel.sql("lower(name) DESC"), :id).limit(10).load
  Customer.order(:country, :name, :id).limit(10).load
  Customer.where.missing(:reviews).order(id: :desc).limit(10).load
  Customer.joins(:orders).distinct.order(:id).limit(10).load
  Product.on_sale.order(price: :desc).limit(10).load
  Review.where(product_id: [6, 66]).order(created_at: :desc).limit(3).load
  Review.joins(:product).order(id: :desc).limit(10).pluck(:id, "products.name")
end

topic :calculations do
  Order.maximum(:placed_at)
  Order.where(customer_id: 66).minimum(:placed_at)
  Order.where(placed_at: MORNING..).minimum(:placed_at)
  Order.pending.count
  Order.limit(50).count
  Order.any?
  Order.where(placed_at: DAY).group(:status).sum(:total)
  Order.where(customer_id: [6, 66]).group(:customer).count
  Order.pending.joins(:customer).group("customers.country").count
  Order.where(placed_at: DAY).distinct.count(:customer_id)
  Order.joins(:items).where(customer_id: 66).group(:id).having("sum(quantity) > 4").pluck(:id)
  Customer.friends.left_joins(:orders).group(:id).pluck(:id, Arel.sql("count(orders.id)"))
  Customer.joins(:items).where(email: EMAIL).sum("items.price * items.quantity")
  Product.on_sale.minimum(:price)
  Review.group(:product_id).order(:product_id).limit(10).average(:rating)
  Job.group(:queue, :state).count
end
