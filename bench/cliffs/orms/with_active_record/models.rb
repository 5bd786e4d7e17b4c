# The shop's tables as ActiveRecord's models, and the values that many queries look for.

EMAIL = "user66@example.com"
MORNING = Time.utc(2023, 3, 5)
DAY = MORNING...Time.utc(2023, 3, 6)
NOW = Time.utc(2024, 1, 1, 17)

class Customer < ActiveRecord::Base
  belongs_to :referrer, class_name: "Customer"
  has_many :referred, class_name: "Customer", foreign_key: :referrer_id
  has_many :orders
  has_many :reviews
  has_many :items, through: :orders
  has_many :products, through: :items
  has_many :categories, through: :products
  has_many :referred_orders, through: :referred, source: :orders
  has_one :last_order, -> { order(placed_at: :desc) }, class_name: "Order"
  scope :active, -> { where(is_active: true) }
  scope :friends, -> { where(referrer_id: 66) }
end

class Category < ActiveRecord::Base
  belongs_to :parent, class_name: "Category"
  has_many :children, class_name: "Category", foreign_key: :parent_id
  has_many :products
  has_many :reviews, through: :products
end

class Product < ActiveRecord::Base
  belongs_to :category
  has_many :items
  has_many :reviews
  has_many :orders, through: :items
  has_many :buyers, -> { distinct }, through: :orders, source: :customer
  scope :on_sale, -> { where(retired_at: nil, stock: 1..) }
end

class Order < ActiveRecord::Base
  belongs_to :customer
  has_many :items
  has_many :jobs
  has_many :products, through: :items
  scope :pending, -> { where(status: "pending") }
  scope :newest, -> { order(placed_at: :desc) }
end

class Item < ActiveRecord::Base
  belongs_to :order
  belongs_to :product
  has_one :customer, through: :order
end

class Review < ActiveRecord::Base
  belongs_to :product
  belongs_to :customer
end

class Job < ActiveRecord::Base
  belongs_to :order
  scope :ready, -> { where(state: "ready") }
  scope :mail, -> { ready.where(queue: "mail").order(:priority, :id) }
  scope :unlocked, -> { lock("FOR UPDATE SKIP LOCKED") }
end
