# ActiveRecord queries that write or lock.

topic :updates do
  Order.find(66).update!(status: "held")
  Product.update_counters([6, 66], stock: -1)
  Order.where(placed_at: DAY).update_all(coupon: "LATE")
  Order.joins(:customer).where(customers: { email: EMAIL }).update_all(status: "held")
  Order.where(customer: Customer.friends).update_all("total = total - 1")
  Order.newest.limit(5).update_all(status: "paid")
  Order.pending.where.missing(:jobs).update_all(status: "lost")
  Product.joins(:orders).where(orders: { number: "N66" }).update_all("stock = stock + 1")
  Category.find(66).products.update_all(retired_at: NOW)
  Category.upsert({ id: 66, slug: "cat-66", name: "New" })
  Category.insert_all([{ id: 9001, slug: "cat-66", name: "New" }])
end

topic :deletes do
  Review.find(66).destroy
  Review.delete_by(customer_id: 66, rating: ..4)
  Review.joins(:product).where(products: { sku: "SKU-66" }).delete_all
  Review.where(customer: Customer.friends).delete_all
  Item.joins(order: :customer).where(customers: { email: EMAIL }).delete_all
  Order.find(67).products.delete(Product.find(134))
  Job.where(state: "done").order(:run_at).limit(10).delete_all
end

topic :queues do
  Job.mail.unlocked.limit(5).pluck(:id)
  Job.ready.where(run_at: ..NOW).order(:run_at).unlocked.first
  Job.ready.where(worker: nil).or(Job.ready.where(worker: "w3")).order(:run_at).limit(5).load
  Job.where(id: Job.mail.unlocked.limit(5).select(:id)).update_all(worker: "w9")
  Job.where(id: Job.mail.limit(20).select(:id)).order(:id).unlocked.limit(1).load
  Job.mail.joins(:order).lock("FOR UPDATE OF jobs SKIP LOCKED").first
  Job.where(state: "running").group(:worker).minimum(:run_at)
  Job.mail.limit(3).update_all(state: "running")
  Product.lock.where(id: Item.where(order_id: 66).select(:product_id)).order(:id).load
end
